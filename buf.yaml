version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
  except:
    # The services' names are published as they are: Coordinator, Participant, Operator.
    - SERVICE_SUFFIX
breaking:
  use:
    - FILE
