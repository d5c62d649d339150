name: Feature
description: Something that nemcon should do.
labels: [enhancement]
body:
  - type: textarea
    id: need
    attributes:
      label: What are you trying to do?
      description: Which databases and services take part, and what has to commit together.
    validations:
      required: true
  - type: textarea
    id: today
    attributes:
      label: How do you do it today, and what is missing?
  - type: textarea
    id: proposal
    attributes:
      label: What would the call, command or configuration look like?
