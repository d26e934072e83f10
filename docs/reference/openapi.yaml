components:
  schemas:
    AcceptedShare:
      additionalProperties: false
      properties:
        allow_hooks:
          type: boolean
          x-omitempty: true
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        expires:
          format: date-time
          type: string
          x-omitempty: true
        folder:
          type: string
        guest:
          type: string
        last_contact:
          format: date-time
          type: string
          x-omitempty: true
        owner:
          type: string
        quota:
          format: int64
          type: integer
        state:
          type: string
        trusted:
          type: boolean
        used:
          format: int64
          type: integer
        write:
          type: boolean
      type: object
    Action:
      additionalProperties: false
      properties:
        args:
          additionalProperties: {}
          type: object
          x-omitempty: true
        command:
          type: string
          x-omitempty: true
        label:
          type: string
          x-omitempty: true
        lead:
          type: string
          x-omitempty: true
        machines:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        only_shows:
          type: boolean
          x-omitempty: true
        op:
          type: string
          x-omitempty: true
        page:
          type: string
          x-omitempty: true
        place:
          type: string
          x-omitempty: true
        titles:
          additionalProperties:
            type: string
          type: object
          x-omitempty: true
      type: object
    Activity:
      additionalProperties: false
      properties:
        buckets:
          items:
            $ref: "#/components/schemas/ActivityBucket"
          type:
            - array
            - "null"
        first:
          format: date-time
          type: string
          x-omitempty: true
      type: object
    ActivityBucket:
      additionalProperties: false
      properties:
        end:
          format: date-time
          type: string
        revisions:
          format: int64
          minimum: 0
          type: integer
        start:
          format: date-time
          type: string
      type: object
    ActivityRequest:
      additionalProperties: false
      properties:
        buckets:
          format: int64
          type: integer
          x-omitempty: true
        folder:
          type: string
        since:
          format: date-time
          type: string
          x-omitempty: true
        until:
          format: date-time
          type: string
          x-omitempty: true
      type: object
    AddedPerson:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          minimum: 0
          type: integer
        devices:
          items:
            $ref: "#/components/schemas/Device"
          type:
            - array
            - "null"
        files:
          format: int64
          minimum: 0
          type: integer
        folders:
          items:
            $ref: "#/components/schemas/PersonFolder"
          type:
            - array
            - "null"
        label:
          type: string
          x-omitempty: true
        limit:
          format: int64
          type: integer
        links:
          format: int64
          type: integer
        name:
          type: string
        own:
          $ref: "#/components/schemas/PersonFolder"
        pairing:
          $ref: "#/components/schemas/Pairing"
          x-omitempty: true
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    AdmittedNode:
      additionalProperties: false
      properties:
        id:
          type: string
        invited:
          format: date-time
          type: string
        invited_by:
          type: string
        name:
          type: string
      type: object
    Alert:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        activity:
          type: boolean
        cause:
          anyOf:
            - $ref: "#/components/schemas/Reason"
            - type: "null"
        hint:
          type: string
        id:
          format: int64
          minimum: 0
          type: integer
        message:
          type: string
        shares:
          items:
            $ref: "#/components/schemas/AlertShare"
          type:
            - array
            - "null"
          x-omitempty: true
        urgent:
          type: boolean
      type: object
    AlertShare:
      additionalProperties: false
      properties:
        id:
          type: string
        name:
          type: string
      type: object
    ArrangeItem:
      additionalProperties: false
      properties:
        id:
          type: string
          x-omitempty: true
        name:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        path:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
      type: object
    ArrangeRequest:
      additionalProperties: false
      properties:
        action:
          enum:
            - remove
            - move
            - copy
          type: string
        folder:
          type: string
        if_taken:
          enum:
            - ask
            - keep_both
            - skip
          type: string
          x-omitempty: true
        items:
          items:
            $ref: "#/components/schemas/ArrangeItem"
          type:
            - array
            - "null"
        key:
          type: string
          x-omitempty: true
        to:
          $ref: "#/components/schemas/Target"
          x-omitempty: true
      type: object
    ArrangeResult:
      additionalProperties: false
      properties:
        done:
          format: int64
          type: integer
        earlier:
          items:
            format: int64
            minimum: 0
            type: integer
          type:
            - array
            - "null"
          x-omitempty: true
        folder:
          type: string
        renamed:
          items:
            oneOf:
              - type: string
              - description: A path that is not valid UTF-8.
                properties:
                  b64:
                    contentEncoding: base64
                    type: string
                required:
                  - b64
                type: object
          type:
            - array
            - "null"
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        stayed:
          format: int64
          type: integer
          x-omitempty: true
        taken:
          items:
            oneOf:
              - type: string
              - description: A path that is not valid UTF-8.
                properties:
                  b64:
                    contentEncoding: base64
                    type: string
                required:
                  - b64
                type: object
          type:
            - array
            - "null"
          x-omitempty: true
        vanished:
          format: int64
          type: integer
        waiting:
          type: boolean
          x-omitempty: true
      type: object
    AudienceRequest:
      additionalProperties: false
      properties:
        directory:
          type: string
          x-omitempty: true
        folder:
          type: string
      type: object
    Autostart:
      additionalProperties: false
      properties:
        can_change:
          type: boolean
        command:
          type: string
          x-omitempty: true
        state:
          type: string
        supervised:
          type: boolean
      type: object
    AutostartRequest:
      additionalProperties: false
      properties:
        enabled:
          type: boolean
          x-omitempty: true
      type: object
    Backup:
      additionalProperties: false
      properties:
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        key_unconfirmed:
          type: boolean
          x-omitempty: true
        name:
          type: string
        only_copy:
          type: boolean
          x-omitempty: true
        removable:
          type: boolean
          x-omitempty: true
        revisions_behind:
          format: int64
          minimum: 0
          type: integer
        saved:
          format: date-time
          type: string
          x-omitempty: true
        state:
          type: string
        stored_bytes:
          format: int64
          type: integer
          x-omitempty: true
        url:
          type: string
          x-omitempty: true
        writer:
          type: string
      type: object
    BackupAddRequest:
      additionalProperties: false
      properties:
        access_key:
          type: string
          x-omitempty: true
        confirm_key_later:
          type: boolean
          x-omitempty: true
        endpoint:
          type: string
          x-omitempty: true
        host_key:
          type: string
          x-omitempty: true
        name:
          type: string
        only_copy:
          type: boolean
          x-omitempty: true
        profile:
          type: string
          x-omitempty: true
        recovery_key:
          type: string
          x-omitempty: true
        region:
          type: string
          x-omitempty: true
        secret_key:
          type: string
          x-omitempty: true
        session_token:
          type: string
          x-omitempty: true
        ssh_agent:
          type: string
          x-omitempty: true
        ssh_key:
          type: string
          x-omitempty: true
        stays_attached:
          type: boolean
          x-omitempty: true
        url:
          type: string
      type: object
    BackupAddResult:
      additionalProperties: false
      properties:
        action:
          type: string
        name:
          type: string
        only_copy:
          type: boolean
          x-omitempty: true
        recovery_key:
          type: string
          x-omitempty: true
        removable:
          type: boolean
          x-omitempty: true
        rescued:
          items:
            $ref: "#/components/schemas/Rescued"
          type:
            - array
            - "null"
          x-omitempty: true
        same_disk:
          type: boolean
          x-omitempty: true
        url:
          type: string
        versioned:
          type: boolean
          x-omitempty: true
      type: object
    BackupConfirmKeyRequest:
      additionalProperties: false
      properties:
        name:
          type: string
        recovery_key:
          type: string
      type: object
    BackupConfirmKeyResult:
      additionalProperties: false
      type: object
    BackupKeyRequest:
      additionalProperties: false
      properties:
        name:
          type: string
      type: object
    BackupKeyResult:
      additionalProperties: false
      properties:
        endpoint:
          type: string
          x-omitempty: true
        name:
          type: string
        recovery_key:
          type: string
        same_disk:
          type: boolean
          x-omitempty: true
        url:
          type: string
      type: object
    BackupRemoveRequest:
      additionalProperties: false
      properties:
        force:
          type: boolean
          x-omitempty: true
        name:
          type: string
      type: object
    BackupRemoveResult:
      additionalProperties: false
      properties:
        lost:
          type: boolean
          x-omitempty: true
        name:
          type: string
        url:
          type: string
      type: object
    BackupSSHRequest:
      additionalProperties: false
      properties:
        url:
          type: string
      type: object
    BackupSSHResult:
      additionalProperties: false
      properties:
        former_host_key:
          type: string
          x-omitempty: true
        host_key:
          type: string
          x-omitempty: true
        public_key:
          type: string
          x-omitempty: true
        ssh_key:
          type: string
          x-omitempty: true
      type: object
    BackupTestRequest:
      additionalProperties: false
      properties:
        name:
          type: string
        recovery_key:
          type: string
      type: object
    BackupTestResult:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        failed:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        files:
          format: int64
          type: integer
        name:
          type: string
        outdated:
          type: boolean
          x-omitempty: true
        saved:
          format: date-time
          type: string
      type: object
    BlockedPath:
      additionalProperties: false
      properties:
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        folder:
          type: string
          x-omitempty: true
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        reason:
          type: string
      type: object
    BrowseRequest:
      additionalProperties: false
      properties:
        deleted:
          description: List deleted paths instead of existing ones.
          type: boolean
          x-omitempty: true
        descending:
          type: boolean
          x-omitempty: true
        limit:
          format: int64
          type: integer
          x-omitempty: true
        offset:
          description: Where to continue.
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        recursive:
          type: boolean
          x-omitempty: true
        rev:
          $ref: "#/components/schemas/Rev"
          description: The default is the head.
          x-omitempty: true
        search:
          description: Select the names that match all of these words, as in find.
          type: string
          x-omitempty: true
        sort:
          description: Existing directories come first. The default is name. The time is the file's own, or that of its deletion.
          enum:
            - name
            - size
            - time
            - taken
          type: string
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
      type: object
    BrowseResponse:
      additionalProperties: false
      properties:
        costly:
          description: Whether a large listing had to be read whole. Ask for its other pages at the same revision, or it is read again.
          type: boolean
        dates_missing:
          description: Whether the dates on which some photos were taken could not be read yet. Asking again continues.
          type: boolean
          x-omitempty: true
        directory:
          description: The ID of the listed directory, unless that is the root.
          type: string
          x-omitempty: true
        images:
          description: For each item, its offset among the photos and videos, or -1.
          items:
            format: int64
            type: integer
          type: array
        items:
          items:
            $ref: "#/components/schemas/ListEntry"
          type: array
        more:
          type: boolean
        notice:
          type: string
          x-omitempty: true
        path:
          description: Where the target is at that revision.
          type: string
        path_b64:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        too_many_found:
          description: Whether there are too many entries to sort, so that only the first by path were considered.
          type: boolean
        total:
          description: The number of entries on all pages.
          format: int64
          type: integer
        total_images:
          format: int64
          type: integer
      type: object
    ChangeRequest:
      additionalProperties: false
      properties:
        action:
          enum:
            - mkdir
            - rename
            - remove
            - save
          type: string
        base:
          description: The version that a save edits, from link or change.
          type: string
          x-omitempty: true
        folder:
          type: string
        from:
          description: What is renamed to path.
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        in:
          description: The ID of the directory at which path starts, wherever that is now.
          type: string
          x-omitempty: true
        key:
          description: A random text. A request that repeats it has no further effect, and gets the first answer.
          maxLength: 64
          type: string
          x-omitempty: true
        path:
          description: A directory is removed with all that is in it.
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
        text:
          description: What is saved. At most 1 MiB.
          type: string
          x-omitempty: true
      required:
        - folder
        - action
        - path
      type: object
    ChangeResponse:
      additionalProperties: false
      properties:
        conflict:
          description: Whether the file was changed meanwhile, so that the text is in a conflict copy.
          type: boolean
        id:
          description: The entry that was saved, made or renamed.
          type: string
          x-omitempty: true
        name:
          description: The name of the file that has the text, for display.
          type: string
          x-omitempty: true
        path:
          description: Where that entry is now.
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        revision:
          description: What to give to undo. It is 0 if nothing has changed.
          format: int64
          minimum: 0
          type: integer
        version:
          description: The base for the next save.
          type: string
          x-omitempty: true
      type: object
    ChangedPerson:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          minimum: 0
          type: integer
        devices:
          items:
            $ref: "#/components/schemas/Device"
          type:
            - array
            - "null"
        ended_links:
          format: int64
          type: integer
        files:
          format: int64
          minimum: 0
          type: integer
        folders:
          items:
            $ref: "#/components/schemas/PersonFolder"
          type:
            - array
            - "null"
        label:
          type: string
          x-omitempty: true
        limit:
          format: int64
          type: integer
        links:
          format: int64
          type: integer
        name:
          type: string
        own:
          $ref: "#/components/schemas/PersonFolder"
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    ChangedShare:
      additionalProperties: false
      properties:
        accept_by:
          format: date-time
          type: string
          x-omitempty: true
        accepted:
          type: boolean
        allow_hooks:
          type: boolean
          x-omitempty: true
        created:
          format: date-time
          type: string
        created_by:
          type: string
        device:
          type: string
          x-omitempty: true
        expires:
          format: date-time
          type: string
          x-omitempty: true
        folder:
          type: string
        gone:
          type: boolean
          x-omitempty: true
        kind:
          type: string
        label:
          type: string
          x-omitempty: true
        last_contact:
          format: date-time
          type: string
          x-omitempty: true
        left:
          type: boolean
          x-omitempty: true
        name:
          type: string
        needs_quota:
          type: boolean
          x-omitempty: true
        online:
          type: boolean
        path:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        person:
          type: string
          x-omitempty: true
        person_title:
          type: string
          x-omitempty: true
        quota:
          format: int64
          type: integer
        replaced:
          type: boolean
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        state:
          type: string
        upload_only:
          type: boolean
          x-omitempty: true
        used:
          format: int64
          type: integer
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
        write:
          type: boolean
      type: object
    ChangesWithRollbackResult:
      additionalProperties: false
      properties:
        items:
          description: The changes that a dry run would make.
          items:
            $ref: "#/components/schemas/RollbackChange"
          type: array
        more:
          type: boolean
        result:
          $ref: "#/components/schemas/RollbackResult"
      type: object
    ChangesWithUndeleteResult:
      additionalProperties: false
      properties:
        items:
          description: The changes that a dry run would make.
          items:
            $ref: "#/components/schemas/RollbackChange"
          type: array
        more:
          type: boolean
        result:
          $ref: "#/components/schemas/UndeleteResult"
      type: object
    ChangesWithUndoResult:
      additionalProperties: false
      properties:
        items:
          description: The changes that a dry run would make.
          items:
            $ref: "#/components/schemas/RollbackChange"
          type: array
        more:
          type: boolean
        result:
          $ref: "#/components/schemas/UndoResult"
      type: object
    Checkpoint:
      additionalProperties: false
      properties:
        causes:
          items:
            $ref: "#/components/schemas/CheckpointCause"
          type:
            - array
            - "null"
        error:
          type: string
          x-omitempty: true
        expires:
          format: date-time
          type:
            - string
            - "null"
        folders:
          items:
            $ref: "#/components/schemas/CheckpointFolder"
          type:
            - array
            - "null"
        name:
          type: string
        share:
          type: string
          x-omitempty: true
        size:
          format: int64
          type:
            - integer
            - "null"
        taken:
          format: date-time
          type: string
      type: object
    CheckpointCause:
      additionalProperties: false
      properties:
        count:
          format: int64
          type: integer
        folder:
          type: string
          x-omitempty: true
        kind:
          type: string
        node:
          type: string
        why:
          type: string
      type: object
    CheckpointFolder:
      additionalProperties: false
      properties:
        head_revision:
          format: int64
          minimum: 0
          type: integer
        head_time:
          format: date-time
          type: string
          x-omitempty: true
        id:
          type: string
        name:
          type: string
        path:
          type: string
        private_to:
          type: string
          x-omitempty: true
        synced:
          type: boolean
      type: object
    CheckpointsRequest:
      additionalProperties: false
      properties:
        name:
          type: string
          x-omitempty: true
        sizes:
          type: boolean
          x-omitempty: true
      type: object
    ClusterMember:
      additionalProperties: false
      properties:
        address:
          type: string
        addresses:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        connection:
          $ref: "#/components/schemas/Connection"
          x-omitempty: true
        id:
          type: string
        invited_by:
          type: string
          x-omitempty: true
        last_seen:
          format: date-time
          type: string
          x-omitempty: true
        max_level:
          format: int64
          type: integer
          x-omitempty: true
        name:
          type: string
        online:
          type: boolean
        role:
          type: string
        server:
          type: boolean
          x-omitempty: true
        title:
          type: string
          x-omitempty: true
        version:
          type: string
          x-omitempty: true
        vote:
          type: string
      type: object
    ClusterStatus:
      additionalProperties: false
      properties:
        following:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        halted:
          type: boolean
          x-omitempty: true
        has_quorum:
          type: boolean
        id:
          type: string
        leader:
          type: string
        level:
          format: int64
          type: integer
          x-omitempty: true
        nodes:
          items:
            $ref: "#/components/schemas/ClusterMember"
          type:
            - array
            - "null"
        notice:
          type: string
          x-omitempty: true
        reasons:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
          x-omitempty: true
        removed:
          type: boolean
          x-omitempty: true
        removed_by:
          type: string
          x-omitempty: true
        split:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        stale:
          type: boolean
          x-omitempty: true
        superseded:
          type: string
          x-omitempty: true
        term:
          format: int64
          minimum: 0
          type: integer
        titles:
          additionalProperties:
            type: string
          type: object
          x-omitempty: true
        tolerance:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        unreported:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        upgrade:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
      type: object
    CompareRequest:
      additionalProperties: false
      properties:
        new:
          $ref: "#/components/schemas/FileVersion"
          x-omitempty: true
        old:
          $ref: "#/components/schemas/FileVersion"
          description: An absent side is empty.
          x-omitempty: true
      type: object
    Comparison:
      additionalProperties: false
      properties:
        kind:
          description: A side of more than 1 MiB is too large.
          enum:
            - text
            - binary
            - too_large
          type: string
        lines:
          description: "At most 3,000 lines: hunks with three lines of context, separated by gaps."
          items:
            $ref: "#/components/schemas/DiffLine"
          type: array
        more:
          type: boolean
      type: object
    ConfigRequest:
      additionalProperties: false
      properties:
        set:
          additionalProperties:
            type: string
          type: object
          x-omitempty: true
      type: object
    ConfigResult:
      additionalProperties: false
      properties:
        values:
          anyOf:
            - additionalProperties:
                type: string
              type: object
            - type: "null"
      type: object
    Conflict:
      additionalProperties: false
      properties:
        base_revision:
          format: int64
          minimum: 0
          type: integer
        copy_path:
          type: string
        copy_path_b64:
          type: string
          x-omitempty: true
        folder:
          type: string
        id:
          type: string
        kind:
          type: string
        loser_node:
          type: string
        loser_revision:
          format: int64
          minimum: 0
          type: integer
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        resolution:
          type: string
        resolved_by:
          type: string
        state:
          type: string
        time:
          format: date-time
          type: string
        winner_node:
          type: string
        winner_revision:
          format: int64
          minimum: 0
          type: integer
      type: object
    ConflictDetail:
      additionalProperties: false
      properties:
        base:
          anyOf:
            - $ref: "#/components/schemas/ConflictSide"
            - type: "null"
        base_revision:
          format: int64
          minimum: 0
          type: integer
        copy_path:
          type: string
        copy_path_b64:
          type: string
          x-omitempty: true
        current:
          anyOf:
            - $ref: "#/components/schemas/ConflictSide"
            - type: "null"
        folder:
          type: string
        id:
          type: string
        kind:
          type: string
        loser_node:
          type: string
        loser_revision:
          format: int64
          minimum: 0
          type: integer
        other:
          anyOf:
            - $ref: "#/components/schemas/ConflictSide"
            - type: "null"
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        resolution:
          type: string
        resolved_by:
          type: string
        resolved_revision:
          format: int64
          minimum: 0
          type: integer
        revision:
          format: int64
          minimum: 0
          type: integer
        state:
          type: string
        this_machine:
          type: string
        time:
          format: date-time
          type: string
        titles:
          additionalProperties:
            type: string
          type: object
          x-omitempty: true
        winner_node:
          type: string
        winner_revision:
          format: int64
          minimum: 0
          type: integer
      type: object
    ConflictDraft:
      additionalProperties: false
      properties:
        conflict:
          $ref: "#/components/schemas/ConflictDetail"
        current_author:
          description: A person with their device, a machine's name, or "this machine".
          type: string
        has_base:
          type: boolean
        note:
          description: Why the merge is unavailable or has no base.
          type: string
        other_author:
          type: string
        state:
          enum:
            - clean
            - overlapping
            - unavailable
          type: string
        text:
          description: The merge, with LF line endings and conflict markers. Null unless it is UTF-8 of at most 1 MiB.
          type:
            - string
            - "null"
      type: object
    ConflictRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
        number:
          format: int64
          minimum: 0
          type: integer
      type: object
    ConflictSide:
      additionalProperties: false
      properties:
        content:
          type: string
        kind:
          type: string
        mode:
          type: string
        mtime:
          format: date-time
          type:
            - string
            - "null"
        node:
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        size:
          format: int64
          type: integer
        time:
          format: date-time
          type: string
      type: object
    ConflictsRequest:
      additionalProperties: false
      properties:
        all:
          type: boolean
          x-omitempty: true
        folder:
          type: string
          x-omitempty: true
      type: object
    ConnectRequest:
      additionalProperties: false
      properties:
        name:
          description: The name of the new device. Only connect/approve reads it.
          type: string
          x-omitempty: true
        ticket:
          type: string
      type: object
    ConnectResponse:
      additionalProperties: false
      properties:
        address:
          description: The network from which the app has asked.
          type: string
        app:
          description: What the app calls itself, which anyone can choose.
          type: string
        same_address:
          description: Whether this browser is in that network.
          type: boolean
        time:
          format: date-time
          type: string
      type: object
    ConnectedResponse:
      additionalProperties: false
      type: object
    Connection:
      additionalProperties: false
      properties:
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        error:
          type: string
          x-omitempty: true
        route:
          type: string
        rtt_s:
          format: double
          type: number
          x-omitempty: true
        via:
          type: string
          x-omitempty: true
      type: object
    Deletion:
      additionalProperties: false
      properties:
        by:
          type: string
          x-omitempty: true
        carrier:
          type: string
          x-omitempty: true
        last_revision:
          format: int64
          minimum: 0
          type: integer
        node:
          type: string
        node_title:
          type: string
          x-omitempty: true
        queued:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        saved:
          format: date-time
          type: string
          x-omitempty: true
        time:
          format: date-time
          type: string
      type: object
    Device:
      additionalProperties: false
      properties:
        added_by:
          type: string
          x-omitempty: true
        app:
          type: boolean
          x-omitempty: true
        created:
          format: date-time
          type: string
        created_by:
          type: string
        current:
          type: boolean
          x-omitempty: true
        folders:
          items:
            $ref: "#/components/schemas/DeviceFolder"
          type:
            - array
            - "null"
        label:
          type: string
          x-omitempty: true
        last_contact:
          format: date-time
          type: string
          x-omitempty: true
        links:
          format: int64
          type: integer
        lost:
          type: boolean
          x-omitempty: true
        name:
          type: string
        pair_by:
          format: date-time
          type: string
          x-omitempty: true
        paused_after_restore:
          type: boolean
          x-omitempty: true
        person:
          type: string
          x-omitempty: true
        person_title:
          type: string
          x-omitempty: true
        state:
          type: string
      type: object
    DeviceAddRequest:
      additionalProperties: false
      properties:
        app:
          type: boolean
          x-omitempty: true
        dry_run:
          type: boolean
          x-omitempty: true
        folders:
          items:
            $ref: "#/components/schemas/DeviceFolder"
          type:
            - array
            - "null"
          x-omitempty: true
        name:
          type: string
        person:
          type: string
          x-omitempty: true
      type: object
    DeviceFolder:
      additionalProperties: false
      properties:
        name:
          type: string
        write:
          type: boolean
      type: object
    DeviceRemoveRequest:
      additionalProperties: false
      properties:
        lost:
          type: boolean
          x-omitempty: true
        name:
          type: string
        person:
          type: string
          x-omitempty: true
      type: object
    Devices:
      additionalProperties: false
      properties:
        devices:
          items:
            $ref: "#/components/schemas/Device"
          type:
            - array
            - "null"
        removed:
          items:
            $ref: "#/components/schemas/Device"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    DevicesRequest:
      additionalProperties: false
      type: object
    DiffLine:
      additionalProperties: false
      properties:
        new:
          description: The line number on the new side, from 1.
          format: int64
          type: integer
          x-omitempty: true
        old:
          description: The line number on the old side, from 1.
          format: int64
          type: integer
          x-omitempty: true
        op:
          enum:
            - equal
            - insert
            - delete
            - gap
          type: string
        text:
          type: string
      type: object
    DirectoriesRequest:
      additionalProperties: false
      properties:
        path:
          description: An absolute path, or one that starts with ~. The default is the container's directory for files, or else the user's home directory.
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
      type: object
    DirectoriesResponse:
      additionalProperties: false
      properties:
        drives:
          description: The drives, on Windows.
          items:
            $ref: "#/components/schemas/Directory"
          type: array
          x-omitempty: true
        items:
          description: Omits names that are hidden or not valid UTF-8.
          items:
            $ref: "#/components/schemas/Directory"
          type: array
        more:
          type: boolean
        parent:
          description: Empty at the root.
          type: string
        path:
          type: string
      type: object
    Directory:
      additionalProperties: false
      properties:
        name:
          type: string
        path:
          type: string
      type: object
    DirectoryArrival:
      additionalProperties: false
      properties:
        before:
          format: int64
          minimum: 0
          type: integer
        first:
          format: int64
          minimum: 0
          type: integer
      type: object
    DirectoryAudience:
      additionalProperties: false
      properties:
        link:
          type: boolean
        login:
          type: boolean
        others:
          type: boolean
      type: object
    DirectoryRequest:
      additionalProperties: false
      properties:
        path:
          description: An absolute path, or one that starts with ~.
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
      type: object
    DirectoryResponse:
      additionalProperties: false
      properties:
        missing:
          description: Whether nothing is there, so that using the path would create a directory.
          type: boolean
        path:
          description: The absolute path.
          type: string
      type: object
    DiscardUploadsRequest:
      additionalProperties: false
      properties:
        sender:
          type: string
      type: object
    DiscardUploadsResult:
      additionalProperties: false
      properties:
        arriving:
          format: int64
          type: integer
        freed_bytes:
          format: int64
          type: integer
      type: object
    DismissRequest:
      additionalProperties: false
      properties:
        ids:
          items:
            format: int64
            minimum: 0
            type: integer
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    DismissResult:
      additionalProperties: false
      properties:
        dismissed:
          format: int64
          type: integer
      type: object
    DoctorReport:
      additionalProperties: false
      properties:
        findings:
          items:
            $ref: "#/components/schemas/Finding"
          type:
            - array
            - "null"
        running:
          type: boolean
      type: object
    DoctorRequest:
      additionalProperties: false
      type: object
    EmptyRequest:
      additionalProperties: false
      type: object
    Error:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        code:
          type: string
        hint:
          type: string
          x-omitempty: true
        message:
          type: string
        paths:
          items:
            $ref: "#/components/schemas/BlockedPath"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    ExcludedRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
        paths:
          items:
            oneOf:
              - type: string
              - description: A path that is not valid UTF-8.
                properties:
                  b64:
                    contentEncoding: base64
                    type: string
                required:
                  - b64
                type: object
          type:
            - array
            - "null"
      type: object
    ExcludedResult:
      additionalProperties: false
      properties:
        excluded:
          items:
            type: boolean
          type:
            - array
            - "null"
      type: object
    FileSpace:
      additionalProperties: false
      properties:
        folder:
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        stored_bytes:
          format: int64
          type: integer
        versions:
          format: int64
          type: integer
      type: object
    FileVersion:
      additionalProperties: false
      properties:
        rev:
          $ref: "#/components/schemas/Rev"
          description: The default is the head.
        target:
          $ref: "#/components/schemas/Target"
      type: object
    FindRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
          x-omitempty: true
        folders:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        limit:
          format: int64
          type: integer
          x-omitempty: true
        query:
          type: string
      type: object
    FindResult:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/Found"
          type: array
        more:
          type: boolean
        notice:
          type: string
          x-omitempty: true
      type: object
    Finding:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        check:
          type: string
        command:
          type: string
          x-omitempty: true
        connection:
          $ref: "#/components/schemas/Connection"
          x-omitempty: true
        fix:
          type: string
          x-omitempty: true
        level:
          type: string
        message:
          type: string
        subject:
          type: string
          x-omitempty: true
        waiting:
          type: boolean
          x-omitempty: true
      type: object
    Folder:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          minimum: 0
          type: integer
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        files:
          format: int64
          minimum: 0
          type: integer
        head_revision:
          format: int64
          minimum: 0
          type: integer
        id:
          type: string
        name:
          type: string
        notice:
          type: string
          x-omitempty: true
        path:
          type: string
        person_title:
          type: string
          x-omitempty: true
        private_to:
          type: string
          x-omitempty: true
        settings:
          anyOf:
            - additionalProperties:
                type: string
              type: object
            - type: "null"
        share:
          $ref: "#/components/schemas/AcceptedShare"
          x-omitempty: true
        state:
          type: string
          x-omitempty: true
        subscribed:
          type: boolean
        suggested_directory:
          type: string
          x-omitempty: true
        title:
          type: string
          x-omitempty: true
      type: object
    FolderAddRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        mode:
          type: string
          x-omitempty: true
        name:
          type: string
          x-omitempty: true
        only:
          type: string
          x-omitempty: true
        path:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
        permissions:
          type: string
          x-omitempty: true
        prefer:
          type: string
          x-omitempty: true
      type: object
    FolderAddResult:
      additionalProperties: false
      properties:
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        dry_run:
          type: boolean
        id:
          type: string
        joined:
          type: boolean
        mode:
          type: string
          x-omitempty: true
        name:
          type: string
        notice:
          type: string
          x-omitempty: true
        path:
          type: string
        pending:
          type: boolean
          x-omitempty: true
        plan:
          $ref: "#/components/schemas/FolderPlan"
          x-omitempty: true
        read_only:
          type: boolean
          x-omitempty: true
        saved:
          $ref: "#/components/schemas/SavedFiles"
          x-omitempty: true
        space:
          $ref: "#/components/schemas/FolderEstimate"
          x-omitempty: true
        stignore:
          $ref: "#/components/schemas/TranslatedRules"
          x-omitempty: true
        suggest_local_permissions:
          type: boolean
          x-omitempty: true
        translated:
          $ref: "#/components/schemas/TranslatedRules"
          x-omitempty: true
        unmatched:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        warnings:
          items:
            $ref: "#/components/schemas/Warning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    FolderAllowRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        name:
          type: string
        user:
          type: string
      type: object
    FolderAllowResult:
      additionalProperties: false
      properties:
        deletes:
          format: int64
          type: integer
        dry_run:
          type: boolean
        from_backup:
          type: boolean
          x-omitempty: true
        id:
          type: string
        missing:
          $ref: "#/components/schemas/PlanPaths"
          x-omitempty: true
        name:
          type: string
        outdated:
          format: int64
          type: integer
          x-omitempty: true
        restored:
          format: int64
          type: integer
        suspect_files:
          format: int64
          type: integer
          x-omitempty: true
      type: object
    FolderEstimate:
      additionalProperties: false
      properties:
        download_bytes:
          format: int64
          type: integer
        files_fit:
          type: boolean
        history_bytes:
          format: int64
          type: integer
        history_fits:
          type: boolean
        reasons:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
          x-omitempty: true
        room_bytes:
          format: int64
          type: integer
        summary:
          type: string
        warnings:
          items:
            $ref: "#/components/schemas/Warning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    FolderFreeRequest:
      additionalProperties: false
      properties:
        accept_fewer_copies:
          type: boolean
          x-omitempty: true
        dry_run:
          type: boolean
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
      type: object
    FolderFreeResult:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        copies:
          format: int64
          type: integer
        dry_run:
          type: boolean
        files:
          format: int64
          type: integer
        folder:
          type: string
        history_bytes:
          format: int64
          type: integer
        holders:
          items:
            type: string
          type:
            - array
            - "null"
        only:
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        stayed:
          items:
            $ref: "#/components/schemas/StayedPath"
          type:
            - array
            - "null"
        stayed_count:
          format: int64
          type: integer
        was_keeper:
          type: boolean
      type: object
    FolderKeepRequest:
      additionalProperties: false
      properties:
        target:
          $ref: "#/components/schemas/Target"
      type: object
    FolderKeepResult:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        files:
          format: int64
          type: integer
        folder:
          type: string
        ignored:
          format: int64
          type: integer
          x-omitempty: true
        only:
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
      type: object
    FolderMove:
      additionalProperties: false
      properties:
        back:
          type: boolean
          x-omitempty: true
        from:
          type: string
        id:
          type: string
        to:
          type: string
      type: object
    FolderMoveRequest:
      additionalProperties: false
      properties:
        name:
          type: string
        path:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
      type: object
    FolderMoveResult:
      additionalProperties: false
      properties:
        id:
          type: string
        name:
          type: string
        path:
          type: string
        previous:
          type: string
        previous_exists:
          type: boolean
      type: object
    FolderNode:
      additionalProperties: false
      properties:
        applied_revision:
          format: int64
          minimum: 0
          type: integer
        behind_since:
          format: date-time
          type: string
          x-omitempty: true
        blocked:
          format: int64
          type: integer
          x-omitempty: true
        error:
          type: string
          x-omitempty: true
        halted:
          type: boolean
          x-omitempty: true
        held:
          format: int64
          type: integer
          x-omitempty: true
        local_only:
          format: int64
          type: integer
          x-omitempty: true
        name:
          type: string
        never_synced:
          format: int64
          type: integer
          x-omitempty: true
        online:
          type: boolean
        partial:
          type: boolean
          x-omitempty: true
        paths:
          items:
            $ref: "#/components/schemas/BlockedPath"
          type:
            - array
            - "null"
          x-omitempty: true
        paused:
          type: boolean
        self:
          type: boolean
          x-omitempty: true
        skipped:
          format: int64
          type: integer
          x-omitempty: true
        state:
          type: string
        unknown:
          type: boolean
          x-omitempty: true
      type: object
    FolderPauseRequest:
      additionalProperties: false
      properties:
        for_seconds:
          format: int64
          type: integer
          x-omitempty: true
        name:
          type: string
        paused:
          type: boolean
      type: object
    FolderPauseResult:
      additionalProperties: false
      properties:
        id:
          type: string
        name:
          type: string
        paused:
          type: boolean
        paused_by:
          type: string
          x-omitempty: true
        paused_until:
          format: date-time
          type: string
          x-omitempty: true
      type: object
    FolderPlan:
      additionalProperties: false
      properties:
        deleted_remotely:
          $ref: "#/components/schemas/PlanPaths"
        different:
          $ref: "#/components/schemas/PlanPaths"
        edited:
          $ref: "#/components/schemas/PlanPaths"
        equal:
          $ref: "#/components/schemas/PlanPaths"
        limit:
          format: int64
          type: integer
        local_only:
          $ref: "#/components/schemas/PlanPaths"
        may_be_outdated:
          type: boolean
          x-omitempty: true
        needs_preference:
          type: boolean
        no_longer_private:
          $ref: "#/components/schemas/PlanPaths"
        other_permissions:
          $ref: "#/components/schemas/PlanPaths"
        outdated:
          $ref: "#/components/schemas/PlanPaths"
        prefer:
          type: string
          x-omitempty: true
        remote_only:
          $ref: "#/components/schemas/PlanPaths"
        unreadable:
          $ref: "#/components/schemas/PlanPaths"
        withheld:
          $ref: "#/components/schemas/PlanPaths"
      type: object
    FolderRemoveRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        everywhere:
          type: boolean
          x-omitempty: true
        force:
          type: boolean
          x-omitempty: true
        name:
          type: string
      type: object
    FolderRemoveResult:
      additionalProperties: false
      properties:
        archive:
          type: string
          x-omitempty: true
        dry_run:
          type: boolean
        everywhere:
          type: boolean
        guests:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        history_dir:
          type: string
          x-omitempty: true
        id:
          type: string
        name:
          type: string
        not_packed:
          format: int64
          type: integer
          x-omitempty: true
        path:
          type: string
        person_title:
          type: string
          x-omitempty: true
        private_to:
          type: string
          x-omitempty: true
        unsent:
          format: int64
          type: integer
          x-omitempty: true
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    FolderRevertRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        name:
          type: string
      type: object
    FolderRevertResult:
      additionalProperties: false
      properties:
        displaced:
          format: int64
          type: integer
        displaced_dir:
          type: string
          x-omitempty: true
        dry_run:
          type: boolean
        edited:
          format: int64
          type: integer
          x-omitempty: true
        from_backup:
          type: boolean
          x-omitempty: true
        id:
          type: string
        name:
          type: string
        pending:
          format: int64
          type: integer
          x-omitempty: true
        restored:
          format: int64
          type: integer
        skipped:
          format: int64
          type: integer
          x-omitempty: true
        undone:
          format: int64
          type: integer
          x-omitempty: true
      type: object
    FolderSetRequest:
      additionalProperties: false
      properties:
        name:
          type: string
        set:
          additionalProperties:
            type: string
          type: object
          x-omitempty: true
      type: object
    FolderSetting:
      additionalProperties: false
      properties:
        key:
          type: string
        scope:
          type: string
        value:
          type: string
        values:
          type: string
      type: object
    FolderSettings:
      additionalProperties: false
      properties:
        id:
          type: string
        name:
          type: string
        settings:
          items:
            $ref: "#/components/schemas/FolderSetting"
          type:
            - array
            - "null"
        unmatched:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    FolderSpace:
      additionalProperties: false
      properties:
        awaited_bytes:
          format: int64
          type: integer
          x-omitempty: true
        compression_saved_bytes:
          format: int64
          type: integer
        dedup_saved_bytes:
          format: int64
          type: integer
        history_bytes:
          format: int64
          type: integer
        local_bytes:
          format: int64
          type: integer
        name:
          type: string
        reflinked_bytes:
          format: int64
          type: integer
        removed:
          type: boolean
          x-omitempty: true
        stored_bytes:
          format: int64
          type: integer
        stored_current_bytes:
          format: int64
          type: integer
        stored_older_bytes:
          format: int64
          type: integer
        working_bytes:
          format: int64
          type: integer
      type: object
    FolderStatus:
      additionalProperties: false
      properties:
        applied_revision:
          format: int64
          minimum: 0
          type: integer
        awaiting_close:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        blocked:
          items:
            $ref: "#/components/schemas/BlockedPath"
          type:
            - array
            - "null"
        bytes:
          format: int64
          minimum: 0
          type: integer
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        conflicts_open:
          format: int64
          type: integer
        directories:
          format: int64
          minimum: 0
          type: integer
        error:
          type: string
          x-omitempty: true
        events_lost:
          format: date-time
          type: string
          x-omitempty: true
        files:
          format: int64
          minimum: 0
          type: integer
        first_skipped:
          type: string
          x-omitempty: true
        guests:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        head_revision:
          format: int64
          minimum: 0
          type: integer
        held:
          items:
            $ref: "#/components/schemas/Held"
          type:
            - array
            - "null"
        history_hash:
          type: string
        id:
          type: string
        ignored_here:
          format: int64
          type: integer
          x-omitempty: true
        in_sync:
          type: boolean
        local_changes:
          format: int64
          type: integer
        local_only:
          items:
            $ref: "#/components/schemas/BlockedPath"
          type:
            - array
            - "null"
        lost:
          items:
            $ref: "#/components/schemas/LostFile"
          type:
            - array
            - "null"
          x-omitempty: true
        mode:
          type: string
        name:
          type: string
        nodes:
          items:
            $ref: "#/components/schemas/FolderNode"
          type:
            - array
            - "null"
        only:
          type: string
          x-omitempty: true
        path:
          type: string
        paused_by:
          type: string
          x-omitempty: true
        paused_until:
          format: date-time
          type: string
          x-omitempty: true
        pending_bytes:
          format: int64
          type: integer
        pending_files:
          format: int64
          type: integer
        queued_saves:
          format: int64
          type: integer
          x-omitempty: true
        reasons:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
        receive_rate:
          format: int64
          type: integer
        replication:
          $ref: "#/components/schemas/Replication"
          x-omitempty: true
        rescanning:
          type: boolean
          x-omitempty: true
        share:
          $ref: "#/components/schemas/AcceptedShare"
          x-omitempty: true
        skipped:
          format: int64
          type: integer
        sources:
          items:
            type: string
          type:
            - array
            - "null"
        state:
          type: string
        still_synced:
          format: int64
          type: integer
          x-omitempty: true
        stranded:
          $ref: "#/components/schemas/Stranded"
          x-omitempty: true
        summary:
          type: string
        symlinks:
          format: int64
          minimum: 0
          type: integer
        tentative:
          $ref: "#/components/schemas/Tentative"
          x-omitempty: true
        title:
          type: string
          x-omitempty: true
        transactions:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        transfers:
          items:
            $ref: "#/components/schemas/Transfer"
          type:
            - array
            - "null"
          x-omitempty: true
        unprotected_bytes:
          format: int64
          type: integer
        unsent_paths:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        unstored_versions:
          format: int64
          type: integer
          x-omitempty: true
        unwatched:
          format: int64
          type: integer
          x-omitempty: true
        wire_bytes_received:
          format: int64
          type: integer
        wire_bytes_sent:
          format: int64
          type: integer
        withheld:
          format: int64
          type: integer
          x-omitempty: true
        withheld_paths:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    FoldersRequest:
      additionalProperties: false
      properties:
        pending:
          type: boolean
          x-omitempty: true
        suggest:
          type: boolean
          x-omitempty: true
      type: object
    ForgetIgnoredRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        folder:
          type: string
      type: object
    ForgetIgnoredResult:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
        folder:
          type: string
        matches:
          $ref: "#/components/schemas/PlanPaths"
        paths:
          format: int64
          type: integer
        people:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
      type: object
    Found:
      additionalProperties: false
      properties:
        by:
          type: string
          x-omitempty: true
        carrier:
          type: string
          x-omitempty: true
        content:
          type: string
        deleted:
          $ref: "#/components/schemas/Deletion"
          x-omitempty: true
        earlier_path:
          type: string
          x-omitempty: true
        earlier_path_b64:
          type: string
          x-omitempty: true
        folder:
          type: string
        group:
          type: string
          x-omitempty: true
        id:
          type: string
          x-omitempty: true
        kind:
          type: string
        mode:
          type: string
        mtime:
          format: date-time
          type:
            - string
            - "null"
        node:
          type: string
        node_title:
          type: string
          x-omitempty: true
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        provisional:
          type: boolean
          x-omitempty: true
        purged:
          type: boolean
          x-omitempty: true
        queued:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        saved:
          format: date-time
          type: string
          x-omitempty: true
        score:
          format: int64
          type: integer
        size:
          format: int64
          type: integer
        target:
          type: string
          x-omitempty: true
        target_b64:
          type: string
          x-omitempty: true
        time:
          format: date-time
          type: string
        user:
          type: string
          x-omitempty: true
        xattrs:
          contentEncoding: base64
          type: string
          x-omitempty: true
      type: object
    Freshness:
      additionalProperties: false
      properties:
        leader_contact_s:
          format: double
          type: number
        linearizable:
          type: boolean
        shared:
          type: boolean
          x-omitempty: true
      type: object
    GCRequest:
      additionalProperties: false
      properties:
        accept_loss:
          type: boolean
          x-omitempty: true
        destroy_removed:
          type: boolean
          x-omitempty: true
        dry_run:
          type: boolean
          x-omitempty: true
        now:
          type: boolean
          x-omitempty: true
        plan:
          type: string
          x-omitempty: true
      type: object
    GCResult:
      additionalProperties: false
      properties:
        abandoned:
          items:
            type: string
          type:
            - array
            - "null"
        dropped_checkpoints:
          items:
            type: string
          type:
            - array
            - "null"
        dry_run:
          type: boolean
        erasing:
          type: boolean
          x-omitempty: true
        freed_bytes:
          format: int64
          type: integer
        held_back:
          $ref: "#/components/schemas/HeldBack"
          x-omitempty: true
        kept_bytes:
          format: int64
          type: integer
        needed_bytes:
          format: int64
          type: integer
        not_applied:
          items:
            $ref: "#/components/schemas/NotApplied"
          type:
            - array
            - "null"
        notice:
          type: string
          x-omitempty: true
        objects:
          format: int64
          type: integer
        plan:
          type: string
          x-omitempty: true
        remotes:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        retention:
          items:
            $ref: "#/components/schemas/RetentionResult"
          type:
            - array
            - "null"
      type: object
    Guest:
      additionalProperties: false
      properties:
        accept_by:
          format: date-time
          type: string
          x-omitempty: true
        accepted:
          type: boolean
        allow_hooks:
          type: boolean
          x-omitempty: true
        created:
          format: date-time
          type: string
        created_by:
          type: string
        device:
          type: string
          x-omitempty: true
        expires:
          format: date-time
          type: string
          x-omitempty: true
        folder:
          type: string
        gone:
          type: boolean
          x-omitempty: true
        kind:
          type: string
        label:
          type: string
          x-omitempty: true
        last_contact:
          format: date-time
          type: string
          x-omitempty: true
        left:
          type: boolean
          x-omitempty: true
        name:
          type: string
        needs_quota:
          type: boolean
          x-omitempty: true
        online:
          type: boolean
        path:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        person:
          type: string
          x-omitempty: true
        person_title:
          type: string
          x-omitempty: true
        quota:
          format: int64
          type: integer
        replaced:
          type: boolean
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        state:
          type: string
        upload_only:
          type: boolean
          x-omitempty: true
        used:
          format: int64
          type: integer
        write:
          type: boolean
      type: object
    Held:
      additionalProperties: false
      properties:
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        deletes:
          format: int64
          type: integer
        reason:
          type: string
        since:
          format: date-time
          type: string
      type: object
    HeldBack:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        checkpoints:
          format: int64
          type: integer
        until:
          format: date-time
          type: string
          x-omitempty: true
      type: object
    Holder:
      additionalProperties: false
      properties:
        bucket:
          type: boolean
        cause:
          anyOf:
            - $ref: "#/components/schemas/Reason"
            - type: "null"
        machine:
          type: string
        name:
          type: string
        state:
          type: string
        summary:
          type: string
        until:
          format: date-time
          type: string
          x-omitempty: true
      type: object
    IgnoreRules:
      additionalProperties: false
      properties:
        file:
          type: string
        text:
          type: string
        version:
          type: string
      type: object
    IgnoreRulesRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
      type: object
    Invite:
      additionalProperties: false
      properties:
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        expires:
          format: date-time
          type: string
        id:
          type: string
        notice:
          type: string
          x-omitempty: true
        role:
          type: string
        token:
          type: string
      type: object
    InviteRequest:
      additionalProperties: false
      properties:
        role:
          type: string
        ttl_ns:
          format: int64
          type: integer
      type: object
    InviteRevokeRequest:
      additionalProperties: false
      properties:
        all:
          type: boolean
          x-omitempty: true
        invite:
          type: string
          x-omitempty: true
      type: object
    InvitesRequest:
      additionalProperties: false
      type: object
    JoinRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        folder:
          $ref: "#/components/schemas/FolderAddRequest"
          x-omitempty: true
        name:
          type: string
          x-omitempty: true
        token:
          type: string
      type: object
    JoinResult:
      additionalProperties: false
      properties:
        folders:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        id:
          type: string
        left_behind:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        outcome:
          type: string
        paths:
          additionalProperties:
            type: string
          type: object
          x-omitempty: true
        previous_home:
          type: string
          x-omitempty: true
      type: object
    Keeper:
      additionalProperties: false
      properties:
        bucket:
          type: boolean
        name:
          type: string
        revision:
          format: int64
          minimum: 0
          type: integer
      type: object
    LeaveRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        force:
          type: boolean
          x-omitempty: true
      type: object
    LeaveResult:
      additionalProperties: false
      properties:
        cut_off:
          type: boolean
        dry_run:
          type: boolean
        files_at_risk:
          items:
            type: string
          type:
            - array
            - "null"
        handed_over:
          type: boolean
        history_at_risk:
          items:
            type: string
          type:
            - array
            - "null"
        history_lost:
          type: boolean
          x-omitempty: true
        last:
          type: boolean
          x-omitempty: true
        name:
          type: string
        not_archived:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        only_copies:
          items:
            $ref: "#/components/schemas/OnlyCopy"
          type:
            - array
            - "null"
          x-omitempty: true
        previous_home:
          type: string
          x-omitempty: true
        public_url:
          type: string
          x-omitempty: true
        removed:
          type: boolean
        shares:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        suspended_shares:
          items:
            $ref: "#/components/schemas/ShareName"
          type:
            - array
            - "null"
          x-omitempty: true
        unsent:
          items:
            type: string
          type:
            - array
            - "null"
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    LinkContent:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        files:
          format: int64
          minimum: 0
          type: integer
        private:
          type: boolean
          x-omitempty: true
      type: object
    LinkResponse:
      additionalProperties: false
      properties:
        size:
          format: int64
          type: integer
        url:
          description: Relative to the UI's address. It needs no token.
          type: string
        version:
          description: The base for a save through change.
          type: string
      type: object
    ListCheckpoint:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/Checkpoint"
          type: array
        more:
          type: boolean
      type: object
    ListConflict:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/Conflict"
          type: array
        more:
          type: boolean
      type: object
    ListEntry:
      additionalProperties: false
      properties:
        by:
          type: string
          x-omitempty: true
        carrier:
          type: string
          x-omitempty: true
        content:
          type: string
        deleted:
          $ref: "#/components/schemas/Deletion"
          x-omitempty: true
        group:
          type: string
          x-omitempty: true
        id:
          type: string
          x-omitempty: true
        kind:
          type: string
        mode:
          type: string
        mtime:
          format: date-time
          type:
            - string
            - "null"
        node:
          type: string
        node_title:
          type: string
          x-omitempty: true
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        provisional:
          type: boolean
          x-omitempty: true
        purged:
          type: boolean
          x-omitempty: true
        queued:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        saved:
          format: date-time
          type: string
          x-omitempty: true
        size:
          format: int64
          type: integer
        target:
          type: string
          x-omitempty: true
        target_b64:
          type: string
          x-omitempty: true
        time:
          format: date-time
          type: string
        user:
          type: string
          x-omitempty: true
        xattrs:
          contentEncoding: base64
          type: string
          x-omitempty: true
      type: object
    ListFolder:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/Folder"
          type: array
        more:
          type: boolean
      type: object
    ListLogEntry:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/LogEntry"
          type: array
        more:
          type: boolean
      type: object
    ListOpenInvite:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/OpenInvite"
          type: array
        more:
          type: boolean
      type: object
    ListPage:
      additionalProperties: false
      properties:
        directory:
          type: string
          x-omitempty: true
        folder:
          type: string
        list:
          items:
            $ref: "#/components/schemas/ListEntry"
          type:
            - array
            - "null"
        next:
          type: string
          x-omitempty: true
        notice:
          type: string
          x-omitempty: true
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
      type: object
    ListPurge:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/Purge"
          type: array
        more:
          type: boolean
      type: object
    ListRemovedFolder:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/RemovedFolder"
          type: array
        more:
          type: boolean
      type: object
    ListRequest:
      additionalProperties: false
      properties:
        after:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        cursor:
          type: string
          x-omitempty: true
        deleted:
          type: boolean
          x-omitempty: true
        limit:
          format: int64
          type: integer
          x-omitempty: true
        prefix:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        recursive:
          type: boolean
          x-omitempty: true
        rev:
          $ref: "#/components/schemas/Rev"
          x-omitempty: true
        search:
          type: string
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
      type: object
    ListTag:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/Tag"
          type: array
        more:
          type: boolean
      type: object
    ListVerifyProblem:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/VerifyProblem"
          type: array
        more:
          type: boolean
      type: object
    LogCommit:
      additionalProperties: false
      properties:
        by:
          type: string
          x-omitempty: true
        carrier:
          type: string
          x-omitempty: true
        changes:
          format: int64
          minimum: 0
          type: integer
        hash:
          type: string
        message:
          type: string
        move:
          $ref: "#/components/schemas/FolderMove"
          x-omitempty: true
        node:
          type: string
        node_title:
          type: string
          x-omitempty: true
        origin:
          type: string
        previous:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        pruned_before:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        queued:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        sample:
          items:
            $ref: "#/components/schemas/PathChange"
          type:
            - array
            - "null"
          x-omitempty: true
        saved:
          format: date-time
          type: string
          x-omitempty: true
        tally:
          $ref: "#/components/schemas/Tally"
          x-omitempty: true
        target:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        time:
          format: date-time
          type: string
      type: object
    LogEntry:
      additionalProperties: false
      properties:
        commit:
          $ref: "#/components/schemas/LogCommit"
          x-omitempty: true
        version:
          $ref: "#/components/schemas/LogVersion"
          x-omitempty: true
      type: object
    LogRequest:
      additionalProperties: false
      properties:
        before:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        limit:
          format: int64
          type: integer
          x-omitempty: true
        linearizable:
          type: boolean
          x-omitempty: true
        match:
          items:
            oneOf:
              - type: string
              - description: A path that is not valid UTF-8.
                properties:
                  b64:
                    contentEncoding: base64
                    type: string
                required:
                  - b64
                type: object
          type:
            - array
            - "null"
          x-omitempty: true
        sample:
          format: int64
          type: integer
          x-omitempty: true
        since:
          format: date-time
          type: string
          x-omitempty: true
        steps:
          type: boolean
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
        through:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        until:
          format: date-time
          type: string
          x-omitempty: true
      type: object
    LogVersion:
      additionalProperties: false
      properties:
        action:
          type: string
        by:
          type: string
          x-omitempty: true
        carrier:
          type: string
          x-omitempty: true
        conflict:
          type: string
          x-omitempty: true
        content:
          type: string
        edited:
          type: boolean
          x-omitempty: true
        from:
          type: string
          x-omitempty: true
        from_b64:
          type: string
          x-omitempty: true
        id:
          type: string
          x-omitempty: true
        kind:
          type: string
        mode:
          type: string
        move:
          $ref: "#/components/schemas/FolderMove"
          x-omitempty: true
        mtime:
          format: date-time
          type:
            - string
            - "null"
        node:
          type: string
        node_title:
          type: string
          x-omitempty: true
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        provisional:
          type: boolean
          x-omitempty: true
        purged:
          type: boolean
          x-omitempty: true
        queued:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        saved:
          format: date-time
          type: string
          x-omitempty: true
        size:
          format: int64
          type: integer
        time:
          format: date-time
          type: string
        to:
          type: string
          x-omitempty: true
        to_b64:
          type: string
          x-omitempty: true
      type: object
    LoginRequest:
      additionalProperties: false
      properties:
        code:
          description: The administrator's one-time code.
          type: string
          x-omitempty: true
        password:
          type: string
          x-omitempty: true
        user:
          description: On the public site, the name of a login.
          type: string
          x-omitempty: true
      type: object
    LoginResponse:
      additionalProperties: false
      properties:
        token:
          type: string
      type: object
    Loss:
      additionalProperties: false
      properties:
        at_most:
          type: boolean
        files:
          format: int64
          type: integer
        files_bytes:
          format: int64
          type: integer
        machine:
          type: string
        needs_remotes:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        reasons:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
        remote:
          type: boolean
          x-omitempty: true
        summary:
          type: string
        unsent:
          type: boolean
        versions:
          format: int64
          type: integer
        versions_bytes:
          format: int64
          type: integer
      type: object
    LostBackup:
      additionalProperties: false
      properties:
        name:
          type: string
        writer:
          type: string
      type: object
    LostFile:
      additionalProperties: false
      properties:
        apps_may_have:
          type: boolean
          x-omitempty: true
        content:
          type: string
        deletes:
          type: boolean
        may_be_on:
          type: string
          x-omitempty: true
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        previous:
          format: int64
          minimum: 0
          type: integer
        revision:
          format: int64
          minimum: 0
          type: integer
      type: object
    MachineVersion:
      additionalProperties: false
      properties:
        name:
          type: string
        version:
          type: string
      type: object
    MergeRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
        if_unchanged_since:
          description: The draft's conflict.revision. Any later change of either version fails the request.
          format: int64
          minimum: 1
          type: integer
        number:
          format: int64
          minimum: 0
          type: integer
        text:
          description: The edited draft, at most 1 MiB. It gets the file's line endings. Without it, the merge must be clean.
          type: string
          x-omitempty: true
      required:
        - if_unchanged_since
      type: object
    Mount:
      additionalProperties: false
      properties:
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        error:
          type: string
          x-omitempty: true
        folder:
          type: string
        history:
          type: boolean
        ignored:
          format: int64
          type: integer
          x-omitempty: true
        ignored_dir:
          type: string
          x-omitempty: true
        path:
          type: string
        pid:
          format: int64
          type: integer
          x-omitempty: true
        state:
          type: string
        unsaved:
          format: int64
          type: integer
        unsaved_dir:
          type: string
          x-omitempty: true
      type: object
    NodeRemoveRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        force:
          type: boolean
          x-omitempty: true
        name:
          type: string
      type: object
    NodeRemoveResult:
      additionalProperties: false
      properties:
        admitted:
          items:
            $ref: "#/components/schemas/AdmittedNode"
          type:
            - array
            - "null"
        dry_run:
          type: boolean
        files_at_risk:
          items:
            type: string
          type:
            - array
            - "null"
        history_at_risk:
          items:
            type: string
          type:
            - array
            - "null"
        id:
          type: string
        name:
          type: string
        only_copies:
          items:
            $ref: "#/components/schemas/OnlyCopy"
          type:
            - array
            - "null"
          x-omitempty: true
        open_invites:
          format: int64
          type: integer
        public_url:
          type: string
          x-omitempty: true
        relay:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
          x-omitempty: true
        suspended_shares:
          items:
            $ref: "#/components/schemas/ShareName"
          type:
            - array
            - "null"
          x-omitempty: true
        voter:
          type: boolean
        voters:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    NodeSetRequest:
      additionalProperties: false
      properties:
        addresses:
          items:
            type: string
          type: array
          x-omitempty: true
        name:
          type: string
        only_server:
          type: boolean
          x-omitempty: true
        server:
          type: string
          x-omitempty: true
        vote:
          type: string
          x-omitempty: true
      type: object
    NodeSetResult:
      additionalProperties: false
      properties:
        addresses:
          items:
            type: string
          type:
            - array
            - "null"
        id:
          type: string
        name:
          type: string
        role:
          type: string
        server:
          type: boolean
        servers:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        vote:
          type: string
        voters:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    NodeStatus:
      additionalProperties: false
      properties:
        address:
          type: string
        id:
          type: string
        listen:
          type: string
        name:
          type: string
        notice:
          type: string
          x-omitempty: true
        paused_by:
          type: string
          x-omitempty: true
        paused_until:
          format: date-time
          type: string
          x-omitempty: true
        pid:
          format: int64
          type: integer
        port_mapping:
          $ref: "#/components/schemas/PortMapping"
          x-omitempty: true
        public:
          $ref: "#/components/schemas/PublicStatus"
          x-omitempty: true
        reasons:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
          x-omitempty: true
        relay:
          $ref: "#/components/schemas/RelayStatus"
          x-omitempty: true
        uptime_s:
          format: double
          type: number
        version:
          type: string
      type: object
    NotApplied:
      additionalProperties: false
      properties:
        folder:
          type: string
        reason:
          type: string
      type: object
    Occupant:
      additionalProperties: false
      properties:
        id:
          description: Of a directory, for the in of an upload.
          type: string
          x-omitempty: true
        kind:
          type: string
          x-omitempty: true
        version:
          type: string
          x-omitempty: true
      type: object
    OnlyCopy:
      additionalProperties: false
      properties:
        backups:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        folder:
          type: string
        person:
          type: string
          x-omitempty: true
        person_title:
          type: string
          x-omitempty: true
        sole_backup:
          type: string
          x-omitempty: true
        title:
          type: string
          x-omitempty: true
      type: object
    OpenInvite:
      additionalProperties: false
      properties:
        created:
          format: date-time
          type: string
        expires:
          format: date-time
          type: string
        id:
          type: string
        node:
          type: string
        role:
          type: string
      type: object
    PairRequest:
      additionalProperties: false
      properties:
        code:
          type: string
      type: object
    PairResponse:
      additionalProperties: false
      properties:
        name:
          type: string
        token:
          type: string
      type: object
    Pairing:
      additionalProperties: false
      properties:
        added_by:
          type: string
          x-omitempty: true
        app:
          type: boolean
          x-omitempty: true
        app_link:
          type: string
          x-omitempty: true
        code:
          type: string
          x-omitempty: true
        created:
          format: date-time
          type: string
        created_by:
          type: string
        current:
          type: boolean
          x-omitempty: true
        fingerprint:
          type: string
          x-omitempty: true
        folders:
          items:
            $ref: "#/components/schemas/DeviceFolder"
          type:
            - array
            - "null"
        label:
          type: string
          x-omitempty: true
        last_contact:
          format: date-time
          type: string
          x-omitempty: true
        links:
          format: int64
          type: integer
        lost:
          type: boolean
          x-omitempty: true
        name:
          type: string
        pair_by:
          format: date-time
          type: string
          x-omitempty: true
        password:
          type: string
          x-omitempty: true
        paused_after_restore:
          type: boolean
          x-omitempty: true
        person:
          type: string
          x-omitempty: true
        person_title:
          type: string
          x-omitempty: true
        served_by:
          $ref: "#/components/schemas/Site"
          x-omitempty: true
        state:
          type: string
        url:
          type: string
        user:
          type: string
          x-omitempty: true
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    PathChange:
      additionalProperties: false
      properties:
        action:
          type: string
        edited:
          type: boolean
          x-omitempty: true
        from:
          type: string
          x-omitempty: true
        from_b64:
          type: string
          x-omitempty: true
        moved_with_parent:
          type: boolean
          x-omitempty: true
        new:
          anyOf:
            - $ref: "#/components/schemas/PathState"
            - type: "null"
        old:
          anyOf:
            - $ref: "#/components/schemas/PathState"
            - type: "null"
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
      type: object
    PathState:
      additionalProperties: false
      properties:
        content:
          type: string
        group:
          type: string
          x-omitempty: true
        id:
          type: string
          x-omitempty: true
        kind:
          type: string
        mode:
          type: string
        mtime:
          format: date-time
          type:
            - string
            - "null"
        provisional:
          type: boolean
          x-omitempty: true
        purged:
          type: boolean
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        size:
          format: int64
          type: integer
        target:
          type: string
          x-omitempty: true
        target_b64:
          type: string
          x-omitempty: true
        user:
          type: string
          x-omitempty: true
        xattrs:
          contentEncoding: base64
          type: string
          x-omitempty: true
      type: object
    People:
      additionalProperties: false
      properties:
        people:
          items:
            $ref: "#/components/schemas/Person"
          type:
            - array
            - "null"
      type: object
    PeopleRequest:
      additionalProperties: false
      type: object
    Person:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          minimum: 0
          type: integer
        devices:
          items:
            $ref: "#/components/schemas/Device"
          type:
            - array
            - "null"
        files:
          format: int64
          minimum: 0
          type: integer
        folders:
          items:
            $ref: "#/components/schemas/PersonFolder"
          type:
            - array
            - "null"
        label:
          type: string
          x-omitempty: true
        limit:
          format: int64
          type: integer
        links:
          format: int64
          type: integer
        name:
          type: string
        own:
          $ref: "#/components/schemas/PersonFolder"
      type: object
    PersonAddRequest:
      additionalProperties: false
      properties:
        device:
          type: string
          x-omitempty: true
        folders:
          items:
            $ref: "#/components/schemas/DeviceFolder"
          type:
            - array
            - "null"
          x-omitempty: true
        limit:
          format: int64
          type: integer
          x-omitempty: true
        name:
          type: string
        own:
          type: string
          x-omitempty: true
      type: object
    PersonFolder:
      additionalProperties: false
      properties:
        given:
          format: date-time
          type: string
        given_by:
          type: string
        name:
          type: string
        state:
          type: string
        title:
          type: string
          x-omitempty: true
        write:
          type: boolean
      type: object
    PersonRemoveRequest:
      additionalProperties: false
      properties:
        name:
          type: string
      type: object
    PersonSetRequest:
      additionalProperties: false
      properties:
        folders:
          items:
            $ref: "#/components/schemas/DeviceFolder"
          type:
            - array
            - "null"
          x-omitempty: true
        limit:
          format: int64
          type: integer
          x-omitempty: true
        name:
          type: string
        remove:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    Photo:
      additionalProperties: false
      properties:
        content:
          type: string
        folder:
          type: string
        id:
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        size:
          format: int64
          type: integer
        taken:
          type: string
        video:
          type: boolean
          x-omitempty: true
      type: object
    PhotoDays:
      additionalProperties: false
      properties:
        counts:
          items:
            format: int64
            type: integer
          type: array
        days:
          items:
            format: int64
            type: integer
          type: array
        reading:
          type: boolean
        unread:
          format: int64
          type: integer
        version:
          type: string
      type: object
    PhotoDaysRequest:
      additionalProperties: false
      properties:
        folders:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        known:
          type: string
          x-omitempty: true
      type: object
    PhotoPage:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/Photo"
          type: array
        more:
          type: boolean
        reading:
          type: boolean
        version:
          type: string
      type: object
    PhotosRequest:
      additionalProperties: false
      properties:
        day:
          format: int64
          type: integer
          x-omitempty: true
        folders:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        limit:
          format: int64
          type: integer
          x-omitempty: true
        skip:
          format: int64
          type: integer
          x-omitempty: true
      type: object
    PlanPath:
      additionalProperties: false
      properties:
        mode:
          type: string
          x-omitempty: true
        new_mode:
          type: string
          x-omitempty: true
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
      type: object
    PlanPaths:
      additionalProperties: false
      properties:
        count:
          format: int64
          type: integer
        sample:
          items:
            $ref: "#/components/schemas/PlanPath"
          type:
            - array
            - "null"
      type: object
    PlannedEntry:
      additionalProperties: false
      properties:
        action:
          type: string
        kind:
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        size:
          format: int64
          type: integer
      type: object
    PortMapping:
      additionalProperties: false
      properties:
        address:
          type: string
          x-omitempty: true
        cause:
          anyOf:
            - $ref: "#/components/schemas/Reason"
            - type: "null"
        message:
          type: string
        protocol:
          type: string
          x-omitempty: true
        state:
          type: string
      type: object
    PrivateFolder:
      additionalProperties: false
      properties:
        backups:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        bytes:
          format: int64
          minimum: 0
          type: integer
        files:
          format: int64
          minimum: 0
          type: integer
        name:
          type: string
        private_to:
          type: string
        sole_backup:
          type: string
          x-omitempty: true
        stored_on:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        title:
          type: string
          x-omitempty: true
      type: object
    Problem:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        alert_id:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        code:
          type: string
        hint:
          type: string
          x-omitempty: true
        message:
          type: string
        paths:
          items:
            $ref: "#/components/schemas/BlockedPath"
          type:
            - array
            - "null"
          x-omitempty: true
        reason:
          anyOf:
            - $ref: "#/components/schemas/Reason"
            - type: "null"
        severity:
          type: string
        subject:
          $ref: "#/components/schemas/Subject"
      type: object
    PublicOffRequest:
      additionalProperties: false
      type: object
    PublicOnRequest:
      additionalProperties: false
      properties:
        acme_directory:
          type: string
          x-omitempty: true
        acme_root:
          type: string
          x-omitempty: true
        agree_tos:
          type: boolean
          x-omitempty: true
        cert:
          type: string
          x-omitempty: true
        email:
          type: string
          x-omitempty: true
        fixed_address:
          type: boolean
          x-omitempty: true
        host:
          type: string
          x-omitempty: true
        key:
          type: string
          x-omitempty: true
        lan:
          type: boolean
          x-omitempty: true
        listen:
          type: string
          x-omitempty: true
        map_port:
          type: boolean
          x-omitempty: true
        proxy:
          type: string
          x-omitempty: true
      type: object
    PublicPlan:
      additionalProperties: false
      properties:
        acme_directory:
          type: string
          x-omitempty: true
        host:
          type: string
          x-omitempty: true
        key:
          type: string
          x-omitempty: true
        listen:
          type: string
          x-omitempty: true
        needs_fixed_address:
          type: boolean
        needs_relay_web:
          type: boolean
        needs_terms:
          type: boolean
        relay:
          type: string
          x-omitempty: true
        replaces:
          type: string
          x-omitempty: true
        terms_url:
          type: string
          x-omitempty: true
        url:
          type: string
          x-omitempty: true
      type: object
    PublicStatus:
      additionalProperties: false
      properties:
        acme_directory:
          type: string
          x-omitempty: true
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        caa:
          type: string
          x-omitempty: true
        cert:
          type: string
          x-omitempty: true
        expires:
          format: date-time
          type: string
          x-omitempty: true
        fingerprint:
          type: string
          x-omitempty: true
        host:
          type: string
          x-omitempty: true
        key:
          type: string
          x-omitempty: true
        listen:
          type: string
          x-omitempty: true
        message:
          type: string
        mode:
          type: string
        notice:
          type: string
          x-omitempty: true
        problem:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        proxy:
          type: string
          x-omitempty: true
        relayed:
          type: boolean
          x-omitempty: true
        renews:
          format: date-time
          type: string
          x-omitempty: true
        url:
          type: string
          x-omitempty: true
        warning:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
      type: object
    PublicStatusRequest:
      additionalProperties: false
      properties:
        check:
          type: boolean
          x-omitempty: true
      type: object
    Purge:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        advice:
          type: string
          x-omitempty: true
        destroyed:
          type: boolean
          x-omitempty: true
        erased:
          type: boolean
        erased_everywhere:
          type: boolean
        folder:
          type: string
        holders:
          items:
            $ref: "#/components/schemas/Holder"
          type:
            - array
            - "null"
          x-omitempty: true
        node:
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        time:
          format: date-time
          type: string
        versions:
          format: int64
          minimum: 0
          type: integer
      type: object
    PurgePath:
      additionalProperties: false
      properties:
        folder:
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        versions:
          format: int64
          minimum: 0
          type: integer
      type: object
    PurgeRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        keep_current:
          type: boolean
          x-omitempty: true
        plan:
          type: string
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
      type: object
    PurgeResult:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        advice:
          type: string
          x-omitempty: true
        bytes:
          format: int64
          type: integer
        checkpoint_list:
          items:
            $ref: "#/components/schemas/PurgePath"
          type:
            - array
            - "null"
        checkpoint_paths:
          format: int64
          type: integer
        checkpoint_versions:
          format: int64
          minimum: 0
          type: integer
        current:
          format: int64
          type: integer
        dry_run:
          type: boolean
        folder:
          type: string
        holders:
          items:
            $ref: "#/components/schemas/Holder"
          type:
            - array
            - "null"
          x-omitempty: true
        identical:
          items:
            $ref: "#/components/schemas/PurgePath"
          type:
            - array
            - "null"
        list:
          items:
            $ref: "#/components/schemas/PurgePath"
          type:
            - array
            - "null"
        outside_path:
          items:
            $ref: "#/components/schemas/PurgePath"
          type:
            - array
            - "null"
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        paths:
          format: int64
          type: integer
        plan:
          type: string
        versions:
          format: int64
          minimum: 0
          type: integer
      type: object
    PurgesRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
          x-omitempty: true
      type: object
    QrRequest:
      additionalProperties: false
      properties:
        text:
          maxLength: 2000
          type: string
      type: object
    QrResponse:
      additionalProperties: false
      properties:
        png:
          contentEncoding: base64
          type: string
      type: object
    Reason:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        bytes:
          format: int64
          type: integer
          x-omitempty: true
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        code:
          type: string
        count:
          format: int64
          type: integer
          x-omitempty: true
        detail:
          type: string
          x-omitempty: true
        device:
          type: string
          x-omitempty: true
        folder:
          type: string
          x-omitempty: true
        hint:
          type: string
          x-omitempty: true
        nodes:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        path:
          type: string
          x-omitempty: true
        rate:
          format: int64
          type: integer
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        seconds:
          format: int64
          type: integer
          x-omitempty: true
        since:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        time:
          format: date-time
          type: string
          x-omitempty: true
        title:
          type: string
          x-omitempty: true
        titles:
          additionalProperties:
            type: string
          type: object
          x-omitempty: true
        total:
          format: int64
          type: integer
          x-omitempty: true
        total_bytes:
          format: int64
          type: integer
          x-omitempty: true
      type: object
    RecentChange:
      additionalProperties: false
      properties:
        action:
          type: string
        by:
          type: string
          x-omitempty: true
        carrier:
          type: string
          x-omitempty: true
        conflict:
          type: string
          x-omitempty: true
        content:
          type: string
        count:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        current_path:
          type: string
          x-omitempty: true
        current_path_b64:
          type: string
          x-omitempty: true
        edited:
          type: boolean
          x-omitempty: true
        estimate:
          type: boolean
          x-omitempty: true
        first_revision:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        folder:
          type: string
        from:
          type: string
          x-omitempty: true
        from_b64:
          type: string
          x-omitempty: true
        id:
          type: string
          x-omitempty: true
        kind:
          type: string
        mode:
          type: string
        move:
          $ref: "#/components/schemas/FolderMove"
          x-omitempty: true
        mtime:
          format: date-time
          type:
            - string
            - "null"
        node:
          type: string
        node_title:
          type: string
          x-omitempty: true
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        provisional:
          type: boolean
          x-omitempty: true
        purged:
          type: boolean
          x-omitempty: true
        queued:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        saved:
          format: date-time
          type: string
          x-omitempty: true
        size:
          format: int64
          type: integer
        time:
          format: date-time
          type: string
        to:
          type: string
          x-omitempty: true
        to_b64:
          type: string
          x-omitempty: true
        whole_revision:
          type: boolean
          x-omitempty: true
      type: object
    RecentRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
          x-omitempty: true
        folders:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        limit:
          format: int64
          type: integer
          x-omitempty: true
      type: object
    RecentResult:
      additionalProperties: false
      properties:
        items:
          items:
            $ref: "#/components/schemas/RecentChange"
          type: array
        more:
          type: boolean
        notice:
          type: string
          x-omitempty: true
      type: object
    RecoverRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        remove_others:
          type: boolean
          x-omitempty: true
      type: object
    RecoverResult:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
        following:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        lost:
          type: string
          x-omitempty: true
        lost_folders:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        lost_remotes:
          items:
            $ref: "#/components/schemas/LostBackup"
          type:
            - array
            - "null"
          x-omitempty: true
        others:
          items:
            type: string
          type:
            - array
            - "null"
        others_removed:
          type: boolean
        public_url:
          type: string
          x-omitempty: true
        relay:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
          x-omitempty: true
        suspended_shares:
          items:
            $ref: "#/components/schemas/ShareName"
          type:
            - array
            - "null"
          x-omitempty: true
        unreachable:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    Recovered:
      additionalProperties: false
      properties:
        in_backup:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        incomplete:
          format: int64
          minimum: 0
          type: integer
        incomplete_names:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        outdated:
          type: boolean
          x-omitempty: true
        public_url:
          type: string
          x-omitempty: true
        saved:
          format: date-time
          type: string
      type: object
    RejoinRequest:
      additionalProperties: false
      properties:
        name:
          type: string
          x-omitempty: true
        resume:
          type: boolean
          x-omitempty: true
        take_over:
          type: boolean
          x-omitempty: true
      type: object
    RejoinResult:
      additionalProperties: false
      properties:
        id:
          type: string
        name:
          type: string
          x-omitempty: true
      type: object
    RelayOffRequest:
      additionalProperties: false
      type: object
    RelayResult:
      additionalProperties: false
      properties:
        address:
          type: string
          x-omitempty: true
        queued:
          type: boolean
      type: object
    RelayStatus:
      additionalProperties: false
      properties:
        address:
          type: string
        cause:
          anyOf:
            - $ref: "#/components/schemas/Reason"
            - type: "null"
        message:
          type: string
        registered:
          type: boolean
        web:
          type: boolean
        web_key:
          type: string
          x-omitempty: true
      type: object
    RelayUseRequest:
      additionalProperties: false
      properties:
        token:
          type: string
      type: object
    RememberResponse:
      additionalProperties: false
      type: object
    RemovedDevice:
      additionalProperties: false
      properties:
        added_by:
          type: string
          x-omitempty: true
        app:
          type: boolean
          x-omitempty: true
        created:
          format: date-time
          type: string
        created_by:
          type: string
        current:
          type: boolean
          x-omitempty: true
        folders:
          items:
            $ref: "#/components/schemas/DeviceFolder"
          type:
            - array
            - "null"
        label:
          type: string
          x-omitempty: true
        last_contact:
          format: date-time
          type: string
          x-omitempty: true
        links:
          format: int64
          type: integer
        lost:
          type: boolean
          x-omitempty: true
        name:
          type: string
        pair_by:
          format: date-time
          type: string
          x-omitempty: true
        paused_after_restore:
          type: boolean
          x-omitempty: true
        person:
          type: string
          x-omitempty: true
        person_title:
          type: string
          x-omitempty: true
        state:
          type: string
        suspended_shares:
          items:
            $ref: "#/components/schemas/ShareName"
          type:
            - array
            - "null"
          x-omitempty: true
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    RemovedFolder:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        advice:
          type: string
          x-omitempty: true
        dry_run:
          type: boolean
          x-omitempty: true
        expires:
          format: date-time
          type: string
        head_revision:
          format: int64
          minimum: 0
          type: integer
        holders:
          items:
            $ref: "#/components/schemas/Holder"
          type:
            - array
            - "null"
          x-omitempty: true
        id:
          type: string
        name:
          type: string
        node:
          type: string
        path:
          type: string
        removed:
          format: date-time
          type: string
        title:
          type: string
          x-omitempty: true
      type: object
    RemovedFolderRequest:
      additionalProperties: false
      properties:
        as:
          type: string
          x-omitempty: true
        dry_run:
          type: boolean
          x-omitempty: true
        name:
          type: string
      type: object
    Replication:
      additionalProperties: false
      properties:
        auto:
          type: boolean
          x-omitempty: true
        complete_copies:
          format: int64
          type: integer
        copies:
          format: int64
          type: integer
        durable_revision:
          format: int64
          minimum: 0
          type: integer
        keepers:
          items:
            $ref: "#/components/schemas/Keeper"
          type:
            - array
            - "null"
        reasons:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
        sole_server:
          type: string
          x-omitempty: true
        summary:
          type: string
        under_replicated:
          type: boolean
      type: object
    Rescued:
      additionalProperties: false
      properties:
        files:
          format: int64
          type: integer
        folder:
          type: string
        incomplete:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        path:
          type: string
        synced:
          type: boolean
      type: object
    ResolveRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
        if_unchanged_since:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        keep:
          type: string
        message:
          type: string
          x-omitempty: true
        number:
          format: int64
          minimum: 0
          type: integer
        strict:
          type: boolean
          x-omitempty: true
        with:
          $ref: "#/components/schemas/WithFile"
          x-omitempty: true
      type: object
    ResolveResult:
      additionalProperties: false
      properties:
        base_revision:
          format: int64
          minimum: 0
          type: integer
        copy_path:
          type: string
        copy_path_b64:
          type: string
          x-omitempty: true
        folder:
          type: string
        id:
          type: string
        kept_as:
          type: string
          x-omitempty: true
        kind:
          type: string
        local:
          type: boolean
          x-omitempty: true
        loser_node:
          type: string
        loser_revision:
          format: int64
          minimum: 0
          type: integer
        on_disk:
          type: boolean
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        resolution:
          type: string
        resolved_by:
          type: string
        revision:
          format: int64
          minimum: 0
          type: integer
        state:
          type: string
        time:
          format: date-time
          type: string
        winner_node:
          type: string
        winner_revision:
          format: int64
          minimum: 0
          type: integer
      type: object
    RestoreRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        rev:
          $ref: "#/components/schemas/Rev"
          description: The default is the head.
        target:
          $ref: "#/components/schemas/Target"
        to:
          description: "The directory that stands for the folder's root: an absolute path, or one that starts with ~."
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
      type: object
    RestoreResponse:
      additionalProperties: false
      properties:
        notice:
          type: string
        result:
          $ref: "#/components/schemas/Result"
        synced:
          description: Whether the directory is a synced folder. Only there are files that differ replaced, because they can be kept in .lockstep/reverted.
          type: boolean
      type: object
    Restored:
      additionalProperties: false
      properties:
        apps:
          format: int64
          type: integer
        incomplete:
          type: boolean
          x-omitempty: true
        obstacle:
          type: string
          x-omitempty: true
        removed:
          format: int64
          type: integer
      type: object
    RestoredRequest:
      additionalProperties: false
      type: object
    Result:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        directories:
          format: int64
          minimum: 0
          type: integer
        displaced_dirs:
          items:
            type: string
          type:
            - array
            - "null"
        dry_run:
          type: boolean
        failed:
          format: int64
          minimum: 0
          type: integer
        files:
          format: int64
          minimum: 0
          type: integer
        folder:
          type: string
        list:
          items:
            $ref: "#/components/schemas/PlannedEntry"
          type:
            - array
            - "null"
          x-omitempty: true
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        problems:
          items:
            $ref: "#/components/schemas/BlockedPath"
          type:
            - array
            - "null"
        replaced:
          format: int64
          minimum: 0
          type: integer
        revision:
          format: int64
          minimum: 0
          type: integer
        symlinks:
          format: int64
          minimum: 0
          type: integer
        to:
          type: string
        unchanged:
          format: int64
          minimum: 0
          type: integer
      type: object
    RetentionPreviewRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
        policy:
          description: The default is the folder's own policy.
          type: string
      type: object
    RetentionResult:
      additionalProperties: false
      properties:
        already_pruned:
          format: int64
          minimum: 0
          type: integer
        dry_run:
          type: boolean
        folder:
          type: string
        head:
          format: int64
          minimum: 0
          type: integer
        kept:
          format: int64
          minimum: 0
          type: integer
        notice:
          type: string
          x-omitempty: true
        policy:
          type: string
        pruned:
          format: int64
          minimum: 0
          type: integer
        rules:
          items:
            $ref: "#/components/schemas/RetentionRule"
          type:
            - array
            - "null"
      type: object
    RetentionRule:
      additionalProperties: false
      properties:
        kept:
          format: int64
          minimum: 0
          type: integer
        oldest:
          format: int64
          minimum: 0
          type: integer
        oldest_time:
          format: date-time
          type: string
        rule:
          type: string
      type: object
    Rev:
      additionalProperties: false
      properties:
        back:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        kind:
          type: string
        number:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        text:
          type: string
        time:
          format: date-time
          type: string
          x-omitempty: true
      type: object
    RollbackChange:
      additionalProperties: false
      properties:
        action:
          type: string
        edited:
          type: boolean
          x-omitempty: true
        folder:
          type: string
          x-omitempty: true
        from:
          type: string
          x-omitempty: true
        from_b64:
          type: string
          x-omitempty: true
        kind:
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        size:
          format: int64
          type: integer
        why:
          type: string
          x-omitempty: true
      type: object
    RollbackRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        if_unchanged_since:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        key:
          type: string
          x-omitempty: true
        message:
          type: string
          x-omitempty: true
        rev:
          $ref: "#/components/schemas/Rev"
        target:
          $ref: "#/components/schemas/Target"
      type: object
    RollbackResult:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        changes:
          format: int64
          minimum: 0
          type: integer
        counts:
          additionalProperties:
            format: int64
            minimum: 0
            type: integer
          type: object
          x-omitempty: true
        dry_run:
          type: boolean
        folder:
          type: string
        local:
          type: boolean
          x-omitempty: true
        notice:
          type: string
          x-omitempty: true
        on_disk:
          type: boolean
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        previous:
          format: int64
          minimum: 0
          type: integer
        purged:
          format: int64
          type: integer
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        skipped:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        suspended_shares:
          items:
            $ref: "#/components/schemas/ShareName"
          type:
            - array
            - "null"
          x-omitempty: true
        tally:
          $ref: "#/components/schemas/Tally"
        target:
          format: int64
          minimum: 0
          type: integer
        warning:
          type: string
          x-omitempty: true
      type: object
    SavedFiles:
      additionalProperties: false
      properties:
        files:
          format: int64
          type: integer
        first_revision:
          format: int64
          minimum: 0
          type: integer
        path:
          type: string
        revision:
          format: int64
          minimum: 0
          type: integer
      type: object
    ScrubStatus:
      additionalProperties: false
      properties:
        found:
          items:
            $ref: "#/components/schemas/VerifyProblem"
          type:
            - array
            - "null"
        last:
          format: date-time
          type: string
          x-omitempty: true
        next:
          format: date-time
          type: string
          x-omitempty: true
        problems:
          format: int64
          type: integer
        progress:
          format: double
          type: number
          x-omitempty: true
        running:
          type: boolean
        started:
          format: date-time
          type: string
          x-omitempty: true
      type: object
    SelectedPath:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        bytes_here:
          format: int64
          type: integer
        files:
          format: int64
          type: integer
        files_here:
          format: int64
          type: integer
        has_directories:
          type: boolean
        here:
          enum:
            - all
            - some
            - none
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
      type: object
    Selection:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        bytes_here:
          format: int64
          type: integer
        directories:
          items:
            $ref: "#/components/schemas/SelectedPath"
          type:
            - array
            - "null"
        files:
          format: int64
          type: integer
        files_here:
          format: int64
          type: integer
        has_directories:
          type: boolean
        here:
          enum:
            - all
            - some
            - none
          type: string
        more:
          format: int64
          type: integer
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
      type: object
    SelectionRequest:
      additionalProperties: false
      properties:
        target:
          $ref: "#/components/schemas/Target"
      type: object
    SessionAlert:
      additionalProperties: false
      properties:
        by:
          description: The name of the device or machine that made the change.
          type: string
        by_kind:
          description: A device is one of the person's.
          enum:
            - this_device
            - device
            - other
          type: string
        files:
          format: int64
          type: integer
        folder:
          type: string
        id:
          description: For alerts/dismiss, which hides the alert from this device.
          format: int64
          minimum: 0
          type: integer
        only_deleted:
          description: Whether no file was edited or renamed.
          type: boolean
        revision:
          description: The revision that still has the files.
          format: int64
          minimum: 0
          type: integer
        time:
          description: When the change began.
          format: date-time
          type: string
      type: object
    SessionFolder:
      additionalProperties: false
      properties:
        bytes:
          description: The size of the current files of a private folder.
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        history:
          description: Whether the caller sees earlier versions and deleted files.
          type: boolean
        limit:
          description: The most that bytes may become, if there is a limit.
          format: int64
          type: integer
          x-omitempty: true
        links:
          description: Whether the caller can use share/link.
          type: boolean
        name:
          description: For use in requests.
          type: string
        private:
          description: Whether this is the person's own folder, which comes first.
          type: boolean
          x-omitempty: true
        title:
          description: For display.
          type: string
        upload_only:
          type: boolean
        write:
          type: boolean
      type: object
    SessionProblem:
      additionalProperties: false
      properties:
        conflict:
          description: The id of a conflict, if the problem is one.
          type: string
          x-omitempty: true
        hint:
          type: string
        message:
          type: string
      type: object
    SessionResponse:
      additionalProperties: false
      properties:
        alerts:
          description: Mass changes to a person's own folder.
          items:
            $ref: "#/components/schemas/SessionAlert"
          type: array
          x-omitempty: true
        change:
          description: Differs after a change to any of the folders.
          type: string
        folders:
          items:
            $ref: "#/components/schemas/SessionFolder"
          type: array
        kind:
          enum:
            - admin
            - device
            - login
          type: string
        known_directories:
          additionalProperties:
            type: string
          description: With windows_profile, the paths of Documents, Pictures and the like, by their names in lower case.
          type: object
          x-omitempty: true
        name:
          description: The name under which the caller's changes appear.
          type: string
        person:
          description: The person whose device this is, if it is one's.
          type: string
          x-omitempty: true
        private_folders:
          description: People's own folders. The administrator can open them by name, but pages do not list them.
          items:
            $ref: "#/components/schemas/SessionFolder"
          type:
            - array
            - "null"
          x-omitempty: true
        problems:
          items:
            $ref: "#/components/schemas/SessionProblem"
          type: array
        windows_profile:
          description: For the administrator of a machine that runs Windows, the user's home directory.
          type: string
          x-omitempty: true
      type: object
    SetIgnoreRulesRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
        text:
          type: string
        version:
          type: string
      type: object
    SetUpProgress:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        failure:
          $ref: "#/components/schemas/Error"
          x-omitempty: true
        recovered:
          $ref: "#/components/schemas/Recovered"
          x-omitempty: true
        running:
          type: boolean
        total_bytes:
          format: int64
          type: integer
      type: object
    SetUpProgressRequest:
      additionalProperties: false
      type: object
    SetUpRecoverRequest:
      additionalProperties: false
      properties:
        backup:
          $ref: "#/components/schemas/BackupAddRequest"
        name:
          type: string
          x-omitempty: true
        to:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
      type: object
    SetUpRequest:
      additionalProperties: false
      properties:
        name:
          type: string
          x-omitempty: true
        token:
          type: string
          x-omitempty: true
      type: object
    SetUpResult:
      additionalProperties: false
      properties:
        name:
          type: string
      type: object
    ShareAcceptRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        name:
          type: string
          x-omitempty: true
        only:
          type: string
          x-omitempty: true
        path:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
        send_existing:
          type: boolean
          x-omitempty: true
        token:
          type: string
        trust:
          type: boolean
          x-omitempty: true
      type: object
    ShareAcceptResult:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
        existing:
          format: int64
          type: integer
        folder:
          type: string
        name:
          type: string
        owner:
          type: string
        path:
          type: string
        write:
          type: boolean
      type: object
    ShareAddRequest:
      additionalProperties: false
      properties:
        allow_hooks:
          type: boolean
          x-omitempty: true
        expires:
          format: date-time
          type: string
          x-omitempty: true
        folder:
          type: string
        name:
          type: string
        path:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        quota:
          format: int64
          type: integer
          x-omitempty: true
        upload_only:
          type: boolean
          x-omitempty: true
        webdav:
          type: boolean
          x-omitempty: true
        write:
          type: boolean
          x-omitempty: true
      type: object
    ShareInvitation:
      additionalProperties: false
      properties:
        accept_by:
          format: date-time
          type: string
          x-omitempty: true
        accepted:
          type: boolean
        allow_hooks:
          type: boolean
          x-omitempty: true
        browser_url:
          type: string
          x-omitempty: true
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        created:
          format: date-time
          type: string
        created_by:
          type: string
        device:
          type: string
          x-omitempty: true
        expires:
          format: date-time
          type: string
          x-omitempty: true
        folder:
          type: string
        gone:
          type: boolean
          x-omitempty: true
        kind:
          type: string
        label:
          type: string
          x-omitempty: true
        last_contact:
          format: date-time
          type: string
          x-omitempty: true
        left:
          type: boolean
          x-omitempty: true
        name:
          type: string
        needs_quota:
          type: boolean
          x-omitempty: true
        notice:
          type: string
          x-omitempty: true
        online:
          type: boolean
        password:
          type: string
          x-omitempty: true
        path:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        person:
          type: string
          x-omitempty: true
        person_title:
          type: string
          x-omitempty: true
        quota:
          format: int64
          type: integer
        replaced:
          type: boolean
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        served_by:
          $ref: "#/components/schemas/Site"
          x-omitempty: true
        state:
          type: string
        token:
          type: string
          x-omitempty: true
        upload_only:
          type: boolean
          x-omitempty: true
        url:
          type: string
          x-omitempty: true
        used:
          format: int64
          type: integer
        user:
          type: string
          x-omitempty: true
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
        write:
          type: boolean
      type: object
    ShareLink:
      additionalProperties: false
      properties:
        accept_by:
          format: date-time
          type: string
          x-omitempty: true
        accepted:
          type: boolean
        allow_hooks:
          type: boolean
          x-omitempty: true
        created:
          format: date-time
          type: string
        created_by:
          type: string
        device:
          type: string
          x-omitempty: true
        expires:
          format: date-time
          type: string
          x-omitempty: true
        file:
          type: boolean
          x-omitempty: true
        folder:
          type: string
        gone:
          type: boolean
          x-omitempty: true
        kind:
          type: string
        label:
          type: string
          x-omitempty: true
        last_contact:
          format: date-time
          type: string
          x-omitempty: true
        left:
          type: boolean
          x-omitempty: true
        name:
          type: string
        needs_quota:
          type: boolean
          x-omitempty: true
        online:
          type: boolean
        path:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        person:
          type: string
          x-omitempty: true
        person_title:
          type: string
          x-omitempty: true
        quota:
          format: int64
          type: integer
        replaced:
          type: boolean
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        served_by:
          $ref: "#/components/schemas/Site"
          x-omitempty: true
        shows:
          $ref: "#/components/schemas/LinkContent"
          x-omitempty: true
        state:
          type: string
        upload_only:
          type: boolean
          x-omitempty: true
        url:
          type: string
        used:
          format: int64
          type: integer
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
        write:
          type: boolean
      type: object
    ShareLinkRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        expires:
          format: date-time
          type: string
          x-omitempty: true
        name:
          type: string
          x-omitempty: true
        never_expires:
          type: boolean
          x-omitempty: true
        no_quota:
          type: boolean
          x-omitempty: true
        quota:
          format: int64
          type: integer
          x-omitempty: true
        rev:
          $ref: "#/components/schemas/Rev"
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
        upload_only:
          type: boolean
          x-omitempty: true
      type: object
    ShareName:
      additionalProperties: false
      properties:
        folder:
          type: string
        folder_title:
          type: string
          x-omitempty: true
        locks_out:
          type: string
          x-omitempty: true
        locks_out_title:
          type: string
          x-omitempty: true
        name:
          type: string
        title:
          type: string
          x-omitempty: true
      type: object
    ShareRemoveRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
        name:
          type: string
      type: object
    ShareRevokeRequest:
      additionalProperties: false
      properties:
        id:
          type: string
      type: object
    ShareRevokeResult:
      additionalProperties: false
      properties:
        kind:
          type: string
        name:
          type: string
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    ShareSetRequest:
      additionalProperties: false
      properties:
        allow_hooks:
          type: boolean
          x-omitempty: true
        expires:
          format: date-time
          type: string
          x-omitempty: true
        folder:
          type: string
        name:
          type: string
        never_expires:
          type: boolean
          x-omitempty: true
        quota:
          format: int64
          type: integer
          x-omitempty: true
        resume:
          type: boolean
          x-omitempty: true
        write:
          type: boolean
          x-omitempty: true
      type: object
    SharedFolder:
      additionalProperties: false
      properties:
        name:
          type: string
        path:
          type: string
        share:
          $ref: "#/components/schemas/AcceptedShare"
      type: object
    Shares:
      additionalProperties: false
      properties:
        accepted:
          items:
            $ref: "#/components/schemas/SharedFolder"
          type:
            - array
            - "null"
        guests:
          items:
            $ref: "#/components/schemas/Guest"
          type:
            - array
            - "null"
        served_by:
          $ref: "#/components/schemas/Site"
          x-omitempty: true
        warnings:
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    SharesRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
          x-omitempty: true
      type: object
    ShowCommit:
      additionalProperties: false
      properties:
        by:
          type: string
          x-omitempty: true
        carrier:
          type: string
          x-omitempty: true
        changes:
          format: int64
          minimum: 0
          type: integer
        folder:
          type: string
        hash:
          type: string
        message:
          type: string
        move:
          $ref: "#/components/schemas/FolderMove"
          x-omitempty: true
        node:
          type: string
        node_title:
          type: string
          x-omitempty: true
        notice:
          type: string
          x-omitempty: true
        origin:
          type: string
        previous:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        pruned_before:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        queued:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        sample:
          items:
            $ref: "#/components/schemas/PathChange"
          type:
            - array
            - "null"
          x-omitempty: true
        saved:
          format: date-time
          type: string
          x-omitempty: true
        tags:
          items:
            type: string
          type:
            - array
            - "null"
        tally:
          $ref: "#/components/schemas/Tally"
          x-omitempty: true
        target:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        time:
          format: date-time
          type: string
      type: object
    ShowRequest:
      additionalProperties: false
      properties:
        limit:
          format: int64
          type: integer
          x-omitempty: true
        rev:
          $ref: "#/components/schemas/Rev"
        target:
          $ref: "#/components/schemas/Target"
      type: object
    ShowResponse:
      additionalProperties: false
      properties:
        commit:
          $ref: "#/components/schemas/ShowCommit"
        items:
          items:
            $ref: "#/components/schemas/PathChange"
          type: array
        more:
          type: boolean
      type: object
    SignOutResponse:
      additionalProperties: false
      properties:
        warnings:
          description: Set if a machine may still accept the token.
          items:
            $ref: "#/components/schemas/SiteWarning"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    Site:
      additionalProperties: false
      properties:
        audience:
          type: string
        machine:
          type: string
        online:
          type: boolean
        url:
          type: string
      type: object
    SiteResponse:
      additionalProperties: false
      properties:
        files:
          description: The directory for folders, if Lockstep runs in a container.
          type: string
          x-omitempty: true
        on_network:
          description: Whether this is administration over the local network.
          type: boolean
          x-omitempty: true
        public:
          description: Whether this is the site for devices and logins, which has only the files API.
          type: boolean
      type: object
    SiteWarning:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        cause:
          anyOf:
            - $ref: "#/components/schemas/Reason"
            - type: "null"
        hint:
          type: string
          x-omitempty: true
        message:
          type: string
      type: object
    Space:
      additionalProperties: false
      properties:
        advice:
          items:
            $ref: "#/components/schemas/SpaceAdvice"
          type:
            - array
            - "null"
        checkpoints:
          format: int64
          type: integer
        folders:
          items:
            $ref: "#/components/schemas/FolderSpace"
          type:
            - array
            - "null"
        held_back:
          $ref: "#/components/schemas/HeldBack"
          x-omitempty: true
        largest:
          items:
            $ref: "#/components/schemas/FileSpace"
          type:
            - array
            - "null"
        loss_notice:
          type: string
          x-omitempty: true
        losses:
          items:
            $ref: "#/components/schemas/Loss"
          type:
            - array
            - "null"
        packs_bytes:
          format: int64
          type: integer
        read_cache_bytes:
          format: int64
          type: integer
          x-omitempty: true
        unfinished_uploads:
          items:
            $ref: "#/components/schemas/UploadSender"
          type:
            - array
            - "null"
          x-omitempty: true
        unfinished_uploads_bytes:
          format: int64
          type: integer
          x-omitempty: true
        warning:
          type: string
          x-omitempty: true
      type: object
    SpaceAdvice:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        cause:
          anyOf:
            - $ref: "#/components/schemas/Reason"
            - type: "null"
        summary:
          type: string
      type: object
    SpaceRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
          x-omitempty: true
      type: object
    StatusMessages:
      additionalProperties: false
      properties:
        folders:
          anyOf:
            - additionalProperties:
                items:
                  $ref: "#/components/schemas/Text"
                type:
                  - array
                  - "null"
              description: The text of each folder's reasons, by folder name.
              type: object
            - type: "null"
        missing_copies:
          anyOf:
            - additionalProperties:
                $ref: "#/components/schemas/Text"
              description: What keeps a folder's history from getting all its copies, by folder name.
              type: object
            - type: "null"
        quorum_advice:
          anyOf:
            - $ref: "#/components/schemas/Text"
            - type: "null"
        relay:
          anyOf:
            - $ref: "#/components/schemas/Text"
              description: Why this machine cannot be reached through the relay.
            - type: "null"
        tolerance:
          anyOf:
            - $ref: "#/components/schemas/Text"
            - type: "null"
        upgrade:
          anyOf:
            - $ref: "#/components/schemas/Text"
            - type: "null"
      type: object
    StatusRequest:
      additionalProperties: false
      properties:
        after:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        background:
          type: boolean
          x-omitempty: true
        linearizable:
          type: boolean
          x-omitempty: true
      type: object
    StatusResponse:
      additionalProperties: false
      properties:
        alerts:
          items:
            $ref: "#/components/schemas/Alert"
          type:
            - array
            - "null"
        all_problems:
          items:
            $ref: "#/components/schemas/Problem"
          type:
            - array
            - "null"
        change:
          format: int64
          minimum: 0
          type: integer
        cluster:
          $ref: "#/components/schemas/ClusterStatus"
        folders:
          items:
            $ref: "#/components/schemas/FolderStatus"
          type:
            - array
            - "null"
        freshness:
          $ref: "#/components/schemas/Freshness"
        lost_remotes:
          items:
            $ref: "#/components/schemas/LostBackup"
          type:
            - array
            - "null"
          x-omitempty: true
        messages:
          $ref: "#/components/schemas/StatusMessages"
        mounts:
          items:
            $ref: "#/components/schemas/Mount"
          type:
            - array
            - "null"
          x-omitempty: true
        node:
          $ref: "#/components/schemas/NodeStatus"
        notice_reasons:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
          x-omitempty: true
        notices:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        private_folders:
          items:
            $ref: "#/components/schemas/PrivateFolder"
          type:
            - array
            - "null"
          x-omitempty: true
        problems:
          items:
            $ref: "#/components/schemas/Reason"
          type:
            - array
            - "null"
        remotes:
          items:
            $ref: "#/components/schemas/Backup"
          type:
            - array
            - "null"
          x-omitempty: true
        scrub:
          $ref: "#/components/schemas/ScrubStatus"
        unsubscribed:
          items:
            type: string
          type:
            - array
            - "null"
        unsubscribed_titles:
          additionalProperties:
            type: string
          type: object
          x-omitempty: true
      type: object
    StayedPath:
      additionalProperties: false
      properties:
        code:
          enum:
            - not_synced
            - changed
            - conflict
            - in_use
            - ignore_rules
            - failed
          type: string
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        reason:
          type: string
      type: object
    Stranded:
      additionalProperties: false
      properties:
        files:
          format: int64
          type: integer
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        unsent:
          type: boolean
          x-omitempty: true
      type: object
    Subject:
      additionalProperties: false
      properties:
        backup:
          type: string
          x-omitempty: true
        folder:
          type: string
          x-omitempty: true
        machine:
          type: string
          x-omitempty: true
        topic:
          type: string
          x-omitempty: true
      type: object
    Tag:
      additionalProperties: false
      properties:
        folder:
          type: string
        name:
          type: string
        node:
          type: string
        notice:
          type: string
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        revision_time:
          format: date-time
          type: string
        time:
          format: date-time
          type: string
      type: object
    TagsRequest:
      additionalProperties: false
      properties:
        checkpoint:
          type: string
          x-omitempty: true
        folder:
          type: string
          x-omitempty: true
      type: object
    TakenResponse:
      additionalProperties: false
      properties:
        taken:
          description: What the camera's clock showed, such as 2026-05-01T14:03:00. It is missing if the file does not say.
          type: string
          x-omitempty: true
      type: object
    Tally:
      additionalProperties: false
      properties:
        actions:
          additionalProperties:
            format: int64
            minimum: 0
            type: integer
          type: object
          x-omitempty: true
        directories:
          format: int64
          minimum: 0
          type: integer
        files:
          format: int64
          minimum: 0
          type: integer
      type: object
    Target:
      additionalProperties: false
      properties:
        checkpoint:
          type: string
          x-omitempty: true
        entry:
          type: string
          x-omitempty: true
        folder:
          type: string
          x-omitempty: true
        local:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
        rel:
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
          x-omitempty: true
      type: object
    Tentative:
      additionalProperties: false
      properties:
        authors:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        by_former_machines:
          format: int64
          type: integer
          x-omitempty: true
        carried_saves:
          format: int64
          type: integer
        edited_on_both_sides:
          format: int64
          type: integer
          x-omitempty: true
        full:
          type: boolean
          x-omitempty: true
        git_directories:
          format: int64
          type: integer
          x-omitempty: true
        installing:
          type: boolean
          x-omitempty: true
        own_saves:
          format: int64
          type: integer
        peers:
          items:
            $ref: "#/components/schemas/TentativePeer"
          type:
            - array
            - "null"
          x-omitempty: true
        scanning:
          type: boolean
          x-omitempty: true
        synced_with:
          items:
            type: string
          type:
            - array
            - "null"
          x-omitempty: true
        unsaved:
          format: int64
          type: integer
          x-omitempty: true
        waiting:
          items:
            $ref: "#/components/schemas/BlockedPath"
          type:
            - array
            - "null"
          x-omitempty: true
      type: object
    TentativePeer:
      additionalProperties: false
      properties:
        cause:
          $ref: "#/components/schemas/Reason"
          x-omitempty: true
        exchanged:
          type: boolean
        name:
          type: string
        waiting:
          format: int64
          type: integer
          x-omitempty: true
      type: object
    Text:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        hint:
          type: string
        message:
          type: string
      type: object
    ThumbnailRequest:
      additionalProperties: false
      properties:
        large:
          description: Asks for a preview that fills a screen.
          type: boolean
          x-omitempty: true
        rev:
          $ref: "#/components/schemas/Rev"
          description: The default is the head.
        target:
          $ref: "#/components/schemas/Target"
      type: object
    ThumbnailResponse:
      additionalProperties: false
      properties:
        jpeg:
          contentEncoding: base64
          type: string
      type: object
    Transfer:
      additionalProperties: false
      properties:
        deleted:
          type: boolean
        history:
          type: boolean
        node:
          type: string
        path:
          type: string
        sending:
          type: boolean
      type: object
    TranslatedRules:
      additionalProperties: false
      properties:
        already_synced:
          format: int64
          type: integer
          x-omitempty: true
        file:
          type: string
        programs:
          items:
            type: string
          type:
            - array
            - "null"
        rules:
          format: int64
          type: integer
        shared:
          type: boolean
      type: object
    UndeleteRequest:
      additionalProperties: false
      properties:
        all:
          type: boolean
          x-omitempty: true
        dry_run:
          type: boolean
          x-omitempty: true
        key:
          type: string
          x-omitempty: true
        since:
          format: date-time
          type: string
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
      type: object
    UndeleteResult:
      additionalProperties: false
      properties:
        changes:
          format: int64
          minimum: 0
          type: integer
        dry_run:
          type: boolean
        folder:
          type: string
        held:
          format: int64
          minimum: 0
          type: integer
        local:
          type: boolean
          x-omitempty: true
        notice:
          type: string
          x-omitempty: true
        occupied:
          format: int64
          minimum: 0
          type: integer
        older:
          format: int64
          minimum: 0
          type: integer
        on_disk:
          type: boolean
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        previous:
          format: int64
          minimum: 0
          type: integer
        purged:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        revision:
          format: int64
          minimum: 0
          type: integer
        skipped:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        suspended_shares:
          items:
            $ref: "#/components/schemas/ShareName"
          type:
            - array
            - "null"
          x-omitempty: true
        tally:
          $ref: "#/components/schemas/Tally"
      type: object
    UndoRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
        if_unchanged_since:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        key:
          type: string
          x-omitempty: true
        rev:
          $ref: "#/components/schemas/Rev"
          x-omitempty: true
        save_first:
          type: boolean
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
      type: object
    UndoResult:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        arrival:
          $ref: "#/components/schemas/DirectoryArrival"
          x-omitempty: true
        changes:
          format: int64
          minimum: 0
          type: integer
        counts:
          anyOf:
            - additionalProperties:
                format: int64
                minimum: 0
                type: integer
              type: object
            - type: "null"
        dry_run:
          type: boolean
        first_undone:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
        folder:
          type: string
        local:
          type: boolean
          x-omitempty: true
        move:
          $ref: "#/components/schemas/FolderMove"
          x-omitempty: true
        node:
          type: string
        notice:
          type: string
          x-omitempty: true
        on_disk:
          type: boolean
        path:
          type: string
        path_b64:
          type: string
          x-omitempty: true
        previous:
          format: int64
          minimum: 0
          type: integer
        revision:
          format: int64
          minimum: 0
          type: integer
        skipped:
          format: int64
          minimum: 0
          type: integer
        suspended_shares:
          items:
            $ref: "#/components/schemas/ShareName"
          type:
            - array
            - "null"
          x-omitempty: true
        tally:
          $ref: "#/components/schemas/Tally"
        undone:
          format: int64
          minimum: 0
          type: integer
        warning:
          type: string
          x-omitempty: true
        withdraws:
          type: boolean
          x-omitempty: true
      type: object
    UnignoredRequest:
      additionalProperties: false
      properties:
        decision:
          type: string
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
        version:
          type: string
          x-omitempty: true
      type: object
    UnignoredResult:
      additionalProperties: false
      properties:
        decision:
          type: string
          x-omitempty: true
        folder:
          type: string
        paths:
          $ref: "#/components/schemas/PlanPaths"
        version:
          type: string
      type: object
    UpgradeFinishRequest:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
          x-omitempty: true
      type: object
    UpgradeFinishResult:
      additionalProperties: false
      properties:
        dry_run:
          type: boolean
        left_out:
          items:
            $ref: "#/components/schemas/MachineVersion"
          type:
            - array
            - "null"
        level:
          format: int64
          type: integer
        offline:
          items:
            $ref: "#/components/schemas/MachineVersion"
          type:
            - array
            - "null"
        previous_level:
          format: int64
          type: integer
      type: object
    UploadCheckRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
        in:
          description: The ID of the directory at which the paths start, wherever that is now.
          type: string
          x-omitempty: true
        paths:
          items:
            oneOf:
              - type: string
              - description: A path that is not valid UTF-8.
                properties:
                  b64:
                    contentEncoding: base64
                    type: string
                required:
                  - b64
                type: object
          maxItems: 1000
          type:
            - array
            - "null"
      type: object
    UploadCheckResponse:
      additionalProperties: false
      properties:
        items:
          description: What each path has now, in the order of the request.
          items:
            $ref: "#/components/schemas/Occupant"
          type: array
      type: object
    UploadSender:
      additionalProperties: false
      properties:
        bytes:
          format: int64
          type: integer
        expires:
          format: date-time
          type: string
        files:
          format: int64
          type: integer
        folder:
          type: string
          x-omitempty: true
        id:
          type: string
        kind:
          type: string
          x-omitempty: true
        label:
          type: string
          x-omitempty: true
        name:
          type: string
          x-omitempty: true
      type: object
    VerifyProblem:
      additionalProperties: false
      properties:
        actions:
          items:
            $ref: "#/components/schemas/Action"
          type:
            - array
            - "null"
          x-omitempty: true
        folder:
          type: string
          x-omitempty: true
        message:
          type: string
        note:
          type: string
          x-omitempty: true
        pack:
          type: string
          x-omitempty: true
        part:
          type: string
        path:
          type: string
          x-omitempty: true
        path_b64:
          type: string
          x-omitempty: true
        repaired:
          type: boolean
        revision:
          format: int64
          minimum: 0
          type: integer
          x-omitempty: true
      type: object
    VerifyRequest:
      additionalProperties: false
      properties:
        folder:
          type: string
          x-omitempty: true
        repair:
          type: boolean
          x-omitempty: true
      type: object
    VolumeRequest:
      additionalProperties: false
      properties:
        path:
          description: A directory, which need not exist. The default is Lockstep's home directory.
          oneOf:
            - type: string
            - description: A path that is not valid UTF-8.
              properties:
                b64:
                  contentEncoding: base64
                  type: string
              required:
                - b64
              type: object
      type: object
    VolumeResponse:
      additionalProperties: false
      properties:
        vanishes:
          description: Whether Lockstep runs in a container, and the directory is on none of its volumes.
          type: boolean
      type: object
    Warning:
      additionalProperties: false
      properties:
        cause:
          anyOf:
            - $ref: "#/components/schemas/Reason"
            - type: "null"
        notice:
          type: string
      type: object
    WithFile:
      additionalProperties: false
      properties:
        mode:
          format: int32
          minimum: 0
          type: integer
        mtime:
          format: int64
          type: integer
        size:
          format: int64
          type: integer
      type: object
    ZipLinkRequest:
      additionalProperties: false
      properties:
        paths:
          description: Paths below the directory, relative to the folder. The default is all of it.
          items:
            oneOf:
              - type: string
              - description: A path that is not valid UTF-8.
                properties:
                  b64:
                    contentEncoding: base64
                    type: string
                required:
                  - b64
                type: object
          maxItems: 5000
          type:
            - array
            - "null"
          x-omitempty: true
        rev:
          $ref: "#/components/schemas/Rev"
          description: The default is the head.
          x-omitempty: true
        target:
          $ref: "#/components/schemas/Target"
          description: A directory.
      type: object
    ZipLinkResponse:
      additionalProperties: false
      properties:
        url:
          description: Relative to the UI's address. It needs no token.
          type: string
      type: object
  securitySchemes:
    token:
      description: The token from `lockstep ui --json`.
      scheme: bearer
      type: http
info:
  description: The HTTP API of a Lockstep node. Sizes are in bytes. Fields that end in _s are seconds, and those that end in _ns are nanoseconds. A list has at most 1,000 items, and more is true if it was cut short.
  title: Lockstep
  version: "1"
openapi: 3.1.0
paths:
  /api/v1/activity:
    post:
      operationId: activity
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ActivityRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Activity"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Count a folder's revisions by time
  /api/v1/alerts/dismiss:
    post:
      operationId: alerts-dismiss
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DismissRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DismissResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Dismiss alerts on this machine
  /api/v1/arrange:
    post:
      operationId: arrange
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ArrangeRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ArrangeResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Remove, move or copy a selection as one change, within a folder or between two
  /api/v1/autostart:
    post:
      operationId: autostart
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/AutostartRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Autostart"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Show or change whether Lockstep starts automatically
  /api/v1/browse:
    post:
      operationId: browse
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BrowseRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BrowseResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List one page of a directory, sorted by name, size, time or date taken
  /api/v1/change:
    post:
      operationId: change
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ChangeRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangeResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Create a directory, rename or remove a path, or save a text
  /api/v1/checkpoints:
    post:
      operationId: checkpoints
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CheckpointsRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListCheckpoint"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the checkpoints in which this node holds back erased history
  /api/v1/compare:
    post:
      operationId: compare
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CompareRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Comparison"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Compare two versions line by line
  /api/v1/config:
    post:
      operationId: config
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ConfigRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ConfigResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Show or change the settings of this machine that apply at once
  /api/v1/conflicts:
    post:
      operationId: conflicts
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ConflictsRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListConflict"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List conflicts
  /api/v1/conflicts/draft:
    post:
      operationId: conflicts-draft
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ConflictRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ConflictDraft"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Preview the merge of a conflict's two versions
  /api/v1/conflicts/merge:
    post:
      operationId: conflicts-merge
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/MergeRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ResolveResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Resolve a conflict with the merge of its versions, or with edited text
  /api/v1/conflicts/resolve:
    post:
      operationId: conflicts-resolve
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ResolveRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ResolveResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Resolve a conflict; keep is current, other or both
  /api/v1/conflicts/show:
    post:
      operationId: conflicts-show
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ConflictRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ConflictDetail"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Get a conflict and its versions
  /api/v1/connect/approve:
    post:
      operationId: connect-approve
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ConnectRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ConnectedResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Let that app use the person's folders, on the public site
  /api/v1/connect/show:
    post:
      operationId: connect-show
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ConnectRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ConnectResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Describe an app's request to sign in, on the public site
  /api/v1/content/{ticket}:
    get:
      operationId: content
      parameters:
        - in: path
          name: ticket
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/octet-stream: {}
            audio/*: {}
            image/*: {}
            video/*: {}
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      security:
        - {}
      summary: Download the version that a link refers to, or one range of it
  /api/v1/device/add:
    post:
      operationId: device-add
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DeviceAddRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Pairing"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Create a code that pairs a browser, or a password for an app
  /api/v1/device/rm:
    post:
      operationId: device-rm
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DeviceRemoveRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RemovedDevice"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Revoke a device
  /api/v1/devices:
    post:
      operationId: devices
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DevicesRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Devices"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the devices
  /api/v1/directories:
    post:
      operationId: directories
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DirectoriesRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DirectoriesResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the subdirectories of a directory on this machine
  /api/v1/directory:
    post:
      operationId: directory
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DirectoryRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DirectoryResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Find out whether a directory on this machine is missing
  /api/v1/doctor:
    post:
      operationId: doctor
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DoctorRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DoctorReport"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Check this machine and its connections
  /api/v1/find:
    post:
      operationId: find
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FindRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FindResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Find files by name, including deleted files and earlier names
  /api/v1/folder/add:
    post:
      operationId: folder-add
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderAddRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderAddResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Start syncing a directory, creating it if its parent exists
  /api/v1/folder/allow:
    post:
      operationId: folder-allow
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderAllowRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderAllowResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Approve a held mass deletion, or send the state of a folder that was restored from a backup
  /api/v1/folder/destroy:
    post:
      operationId: folder-destroy
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RemovedFolderRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RemovedFolder"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Erase the history of a removed folder
  /api/v1/folder/estimate:
    post:
      operationId: folder-estimate
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderAddRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderEstimate"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Estimate the space that syncing a directory would need on this node
  /api/v1/folder/excluded:
    post:
      operationId: folder-excluded
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ExcludedRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ExcludedResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Say which of some paths this machine does not sync
  /api/v1/folder/forget-ignored:
    post:
      operationId: folder-forget-ignored
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ForgetIgnoredRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ForgetIgnoredResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Stop tracking the paths that ignore rules match, without deleting them on any node
  /api/v1/folder/free:
    post:
      operationId: folder-free
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderFreeRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderFreeResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Take a path and its history off this machine, once another machine holds them
  /api/v1/folder/keep:
    post:
      operationId: folder-keep
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderKeepRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderKeepResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Sync a path on this machine again
  /api/v1/folder/move:
    post:
      operationId: folder-move
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderMoveRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderMoveResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Record that a folder's directory has moved
  /api/v1/folder/pause:
    post:
      operationId: folder-pause
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderPauseRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderPauseResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Pause or resume a folder, or all folders, on this node
  /api/v1/folder/restore:
    post:
      operationId: folder-restore
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RemovedFolderRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RemovedFolder"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Undo the removal of a folder from the cluster
  /api/v1/folder/revert:
    post:
      operationId: folder-revert
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderRevertRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderRevertResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Undo held deletions and local-only changes, or let a folder that was restored from a backup catch up
  /api/v1/folder/rm:
    post:
      operationId: folder-rm
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderRemoveRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderRemoveResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Stop syncing a folder
  /api/v1/folder/selection:
    post:
      operationId: folder-selection
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/SelectionRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Selection"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Measure a directory's subdirectories, and how much of each this machine syncs
  /api/v1/folder/set:
    post:
      operationId: folder-set
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FolderSetRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/FolderSettings"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Read or change a folder's settings
  /api/v1/folder/unignored:
    post:
      operationId: folder-unignored
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UnignoredRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UnignoredResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the files that are held because they are no longer ignored, and send them or keep them private
  /api/v1/folders:
    post:
      operationId: folders
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FoldersRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListFolder"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the cluster's folders
  /api/v1/folders/removed:
    post:
      operationId: folders-removed
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FoldersRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListRemovedFolder"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the removed folders that can be restored
  /api/v1/gc:
    post:
      operationId: gc
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/GCRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/GCResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Free the data that no retained version needs
  /api/v1/ignore/get:
    post:
      operationId: ignore-get
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/IgnoreRulesRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/IgnoreRules"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Read the ignore file in a folder's root
  /api/v1/ignore/set:
    post:
      operationId: ignore-set
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/SetIgnoreRulesRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/IgnoreRules"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Replace a folder's ignore file, unless it has changed since it was read
  /api/v1/invite:
    post:
      operationId: invite
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/InviteRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Invite"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Create a single-use token for joining the cluster
  /api/v1/invite/ls:
    post:
      operationId: invite-ls
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/InvitesRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListOpenInvite"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the invites that can still be used
  /api/v1/invite/revoke:
    post:
      operationId: invite-revoke
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/InviteRevokeRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListOpenInvite"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Make one or all invites unusable
  /api/v1/join:
    post:
      operationId: join
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/JoinRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/JoinResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Apply a join token to this node
  /api/v1/leave:
    post:
      operationId: leave
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LeaveRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LeaveResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Take this machine out of its cluster
  /api/v1/link:
    post:
      operationId: link
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FileVersion"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LinkResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Create a download link for one version, valid for twelve hours
  /api/v1/list:
    post:
      operationId: list
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ListRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListPage"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List a directory's existing or deleted entries at a revision
  /api/v1/log:
    post:
      operationId: log
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LogRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListLogEntry"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List a folder's commits or a path's versions, newest first
  /api/v1/login:
    post:
      operationId: login
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/LoginRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LoginResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      security:
        - {}
      summary: Exchange a one-time code, or a login's name and password, for a token
  /api/v1/node/rm:
    post:
      operationId: node-rm
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NodeRemoveRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeRemoveResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Remove a node from the cluster
  /api/v1/node/set:
    post:
      operationId: node-set
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/NodeSetRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/NodeSetResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Change a node's settings
  /api/v1/openapi.json:
    get:
      operationId: openapi.json
      responses:
        "200":
          content:
            application/json:
              schema: {}
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Get this description
  /api/v1/pair:
    post:
      operationId: pair
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PairRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PairResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      security:
        - {}
      summary: Exchange a pairing code for a device's token, on the public site
  /api/v1/people:
    post:
      operationId: people
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PeopleRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/People"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the people
  /api/v1/person/add:
    post:
      operationId: person-add
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PersonAddRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/AddedPerson"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Add a person, with a folder of their own and a code for their first device
  /api/v1/person/rm:
    post:
      operationId: person-rm
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PersonRemoveRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangedPerson"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: End a person's devices and links, and keep their folder
  /api/v1/person/set:
    post:
      operationId: person-set
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PersonSetRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangedPerson"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Change a person's folders or their limit
  /api/v1/photos/days:
    post:
      operationId: photos-days
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PhotoDaysRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PhotoDays"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Count the photos and videos of each day
  /api/v1/photos/list:
    post:
      operationId: photos-list
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PhotosRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PhotoPage"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List photos and videos, newest first
  /api/v1/public/off:
    post:
      operationId: public-off
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PublicOffRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PublicStatus"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Stop serving links and logins
  /api/v1/public/on:
    post:
      operationId: public-on
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PublicOnRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PublicStatus"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Serve links and logins
  /api/v1/public/plan:
    post:
      operationId: public-plan
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PublicOnRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PublicPlan"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Show what serving links and logins involves
  /api/v1/public/status:
    post:
      operationId: public-status
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PublicStatusRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PublicStatus"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Show whether links and logins are served
  /api/v1/purge:
    post:
      operationId: purge
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PurgeRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/PurgeResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Erase a path's content from all history, or preview that
  /api/v1/purges:
    post:
      operationId: purges
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/PurgesRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListPurge"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List past purges
  /api/v1/qr:
    post:
      operationId: qr
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/QrRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/QrResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Draw a text as a QR code
  /api/v1/recall:
    post:
      operationId: recall
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/EmptyRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LoginResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      security:
        - {}
      summary: Get a device's token back from the browser's cookies, on the public site
  /api/v1/recent:
    post:
      operationId: recent
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RecentRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RecentResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the files that changed last, with one item for many that changed together
  /api/v1/recover:
    post:
      operationId: recover
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RecoverRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RecoverResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Make this node the only member of its cluster
  /api/v1/recover/restored:
    post:
      operationId: recover-restored
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RestoredRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Restored"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Have people's apps send the files that a restored server lacks, and not delete them
  /api/v1/rejoin:
    post:
      operationId: rejoin
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RejoinRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RejoinResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Bring this machine back into its cluster
  /api/v1/relay/off:
    post:
      operationId: relay-off
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RelayOffRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RelayResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Stop using the relay on all machines
  /api/v1/relay/use:
    post:
      operationId: relay-use
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RelayUseRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RelayResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Make all machines reachable through a relay
  /api/v1/remember:
    post:
      operationId: remember
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/EmptyRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RememberResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Keep a device's token in the browser's cookies, on the public site
  /api/v1/remote/add:
    post:
      operationId: remote-add
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BackupAddRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupAddResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Add a backup that this machine makes, or change its settings
  /api/v1/remote/confirm-key:
    post:
      operationId: remote-confirm-key
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BackupConfirmKeyRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupConfirmKeyResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Confirm that a backup's recovery key is stored
  /api/v1/remote/key:
    post:
      operationId: remote-key
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BackupKeyRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupKeyResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Show a new backup's recovery key again, until it is confirmed as stored
  /api/v1/remote/reconnect:
    post:
      operationId: remote-reconnect
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BackupAddRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupAddResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Take over a backup whose machine was lost
  /api/v1/remote/rm:
    post:
      operationId: remote-rm
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BackupRemoveRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupRemoveResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Stop using a backup that this machine makes
  /api/v1/remote/ssh:
    post:
      operationId: remote-ssh
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BackupSSHRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupSSHResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Find out what this machine needs to log in to an SFTP server
  /api/v1/remote/test:
    post:
      operationId: remote-test
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/BackupTestRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/BackupTestResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Check a recovery key, and restore a sample of files from a backup of this machine
  /api/v1/restore:
    post:
      operationId: restore
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RestoreRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RestoreResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Write a path at a revision to a directory on this machine, or preview that
  /api/v1/retention-preview:
    post:
      operationId: retention-preview
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RetentionPreviewRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/RetentionResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Check a retention policy, and count the revisions that it would delete
  /api/v1/rollback:
    post:
      operationId: rollback
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RollbackRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangesWithRollbackResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Restore an earlier state as a new revision, or preview that
  /api/v1/session:
    post:
      operationId: session
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/EmptyRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/SessionResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Describe the caller and its folders
  /api/v1/setup:
    post:
      operationId: setup
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/SetUpRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/SetUpResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Begin or join a cluster on a machine that is not set up
  /api/v1/setup/progress:
    post:
      operationId: setup-progress
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/SetUpProgressRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/SetUpProgress"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Describe the latest recovery from a backup
  /api/v1/setup/recover:
    post:
      operationId: setup-recover
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/SetUpRecoverRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/SetUpProgress"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Start to recover everything from a backup, on a machine that is not set up
  /api/v1/share/accept:
    post:
      operationId: share-accept
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ShareAcceptRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShareAcceptResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Start syncing a folder that someone else shares
  /api/v1/share/add:
    post:
      operationId: share-add
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ShareAddRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShareInvitation"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Create a single-use invitation to one folder, or a WebDAV login
  /api/v1/share/audience:
    post:
      operationId: share-audience
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/AudienceRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DirectoryAudience"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Find out who can see what is put into a directory
  /api/v1/share/link:
    post:
      operationId: share-link
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ShareLinkRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShareLink"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Create a link to one file or directory
  /api/v1/share/revoke:
    post:
      operationId: share-revoke
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ShareRevokeRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShareRevokeResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Revoke the share or device that an alert reports
  /api/v1/share/rm:
    post:
      operationId: share-rm
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ShareRemoveRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangedShare"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Revoke a guest's access or invitation, a login or a link
  /api/v1/share/set:
    post:
      operationId: share-set
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ShareSetRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangedShare"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Change the rights, quota or expiry of a guest, login or link, or resume it
  /api/v1/shares:
    post:
      operationId: shares
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/SharesRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Shares"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List the guests, logins and links of this cluster's folders, and the shares that this machine has accepted
  /api/v1/show:
    post:
      operationId: show
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ShowRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ShowResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Get a commit and its changes
  /api/v1/sign-out:
    post:
      operationId: sign-out
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/EmptyRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/SignOutResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: End the caller's download links, and its token unless that is a login's password
  /api/v1/sign-out-others:
    post:
      operationId: sign-out-others
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/EmptyRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/LoginResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Replace the token, which signs out every browser that does not get the new one
  /api/v1/site:
    post:
      operationId: site
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/EmptyRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/SiteResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      security:
        - {}
      summary: Find out whether this is the public site
  /api/v1/space:
    post:
      operationId: space
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/SpaceRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Space"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Report disk usage
  /api/v1/space/discard-uploads:
    post:
      operationId: space-discard-uploads
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DiscardUploadsRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/DiscardUploadsResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Delete the unfinished uploads of one sender
  /api/v1/status:
    post:
      operationId: status
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/StatusRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/StatusResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Get the state of the node; with after, wait for it to change
  /api/v1/tags:
    post:
      operationId: tags
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/TagsRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListTag"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: List tags
  /api/v1/taken:
    post:
      operationId: taken
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/FileVersion"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/TakenResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Get the date on which a photo or video was taken
  /api/v1/thumbnail:
    post:
      operationId: thumbnail
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ThumbnailRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ThumbnailResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Get a thumbnail or a screen-sized preview of a photo or video
  /api/v1/undelete:
    post:
      operationId: undelete
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UndeleteRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangesWithUndeleteResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Recover deleted paths, or preview that
  /api/v1/undo:
    post:
      operationId: undo
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UndoRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ChangesWithUndoResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Take back one change and keep the later ones, or preview that
  /api/v1/upgrade/finish:
    post:
      operationId: upgrade-finish
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UpgradeFinishRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UpgradeFinishResult"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Start using this version's new features, and shut out older versions
  /api/v1/upload:
    post:
      operationId: upload
      parameters:
        - explode: false
          in: query
          name: folder
          required: true
          schema:
            type: string
        - description: Relative to the folder, or to in. Its directory must exist.
          explode: false
          in: query
          name: path
          required: true
          schema:
            description: Relative to the folder, or to in. Its directory must exist.
            type: string
        - description: The ID of the directory at which path starts, wherever that is now.
          explode: false
          in: query
          name: in
          schema:
            description: The ID of the directory at which path starts, wherever that is now.
            type: string
        - description: A random text. A request that repeats it has no further effect.
          explode: false
          in: query
          name: key
          schema:
            description: A random text. A request that repeats it has no further effect.
            maxLength: 64
            type: string
        - description: The version to replace, from upload-check. Without it, the path must be free.
          explode: false
          in: query
          name: replace
          schema:
            description: The version to replace, from upload-check. Without it, the path must be free.
            type: string
        - description: The default is now.
          explode: false
          in: query
          name: modified
          schema:
            description: The default is now.
            format: date-time
            type: string
      requestBody:
        content:
          application/octet-stream: {}
      responses:
        "204":
          description: No Content
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Save the body, which needs a Content-Length, as a file
  /api/v1/upload-check:
    post:
      operationId: upload-check
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/UploadCheckRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/UploadCheckResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Find out which files an upload would replace
  /api/v1/uploads/:
    post:
      operationId: uploads
      responses:
        "201":
          description: Location takes HEAD, PATCH and DELETE.
      summary: Begin a resumable upload, by the protocol tus 1.0
  /api/v1/verify:
    post:
      operationId: verify
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/VerifyRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ListVerifyProblem"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Check the integrity of this node's data
  /api/v1/volume:
    post:
      operationId: volume
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/VolumeRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/VolumeResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Find out whether a directory would vanish with the container
  /api/v1/zip-link:
    post:
      operationId: zip-link
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ZipLinkRequest"
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/ZipLinkResponse"
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      summary: Create a download link for a directory or some of its paths, valid for ten minutes
  /api/v1/zip/{ticket}:
    get:
      operationId: zip
      parameters:
        - in: path
          name: ticket
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/zip: {}
          description: OK
        default:
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Error"
          description: Error
      security:
        - {}
      summary: Download the zip archive that a link refers to
security:
  - token: []
