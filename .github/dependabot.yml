version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule:
      interval: weekly
    groups:
      go:
        update-types: [minor, patch]

  # packaging/build takes its version of Go from the Dockerfile, so this also updates the releases.
  - package-ecosystem: docker
    directory: /packaging
    schedule:
      interval: daily

  # After a library of the web interface is updated, run `npm run vendor`.
  - package-ecosystem: npm
    directory: /daemon/web/ui
    schedule:
      interval: weekly
    groups:
      web:
        update-types: [minor, patch]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
