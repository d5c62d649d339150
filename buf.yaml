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
    # A field may be deleted if its number and its name are reserved.
    - FILE
    - FIELD_NO_DELETE_UNLESS_NAME_RESERVED
    - FIELD_NO_DELETE_UNLESS_NUMBER_RESERVED
  except:
    - FIELD_NO_DELETE
