name: Bug
description: Something works differently from what the manual says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report a vulnerability privately, as SECURITY.md says. Remove passwords, tokens and keys from what you paste.
  - type: textarea
    id: what
    attributes:
      label: What happened, and what did you expect?
      description: With the error's reason or the transaction's outcome. If a transaction was not atomic, keep copies of all journals.
    validations:
      required: true
  - type: textarea
    id: repeat
    attributes:
      label: How to repeat it
      description: Commands or a short program. For a failed test or simulation, the seed and the command that it printed.
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: Setup
      description: The output of `nemcon --version` and `nemcon doctor`, the commit protocol, and the versions of databases and drivers.
      render: text
    validations:
      required: true
  - type: textarea
    id: logs
    attributes:
      label: Logs of the servers
      render: text
