version: "2"

linters:
  default: none
  enable:
    - errcheck
    - gocritic
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - revive
    - staticcheck
    - unused
  settings:
    gocritic:
      disable-all: true
      enabled-checks: [ruleguard]
      settings:
        ruleguard:
          # One step per statement, named conditions, and errors checked where they happen.
          rules: ${base-path}/internal/test/lint/rules.go
          failOn: all
    revive:
      rules:
        - name: exported # Exported names have doc comments.
          arguments: [disable-stuttering-check]
        - name: indent-error-flow
        - name: superfluous-else
    staticcheck:
      # Quick fixes are refactoring suggestions rather than defects.
      checks: [all, "-QF*"]
  exclusions:
    presets:
      - std-error-handling
    rules:
      - path: _test\.go
        linters: [errcheck, gocritic]

formatters:
  enable:
    - gofmt

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
