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
  except:
    # Older releases leave the option out, which means the same package. test/proto/options.test.ts holds its value.
    - FILE_SAME_JAVA_PACKAGE
