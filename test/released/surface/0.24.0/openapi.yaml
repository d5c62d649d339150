# Written from release 0.24.0 by tools/snapshot-release.ts. Never edit it.
members:
  GET /livez:
    (takes): {}
    status 200:
      (text/plain): string
  GET /readyz:
    (takes): {}
    status 200:
      (text/plain): string
    status 503:
      (text/plain): string
  GET /metrics:
    (takes): {}
    status 200:
      (text/plain): string
  GET /v1/in-doubt:
    (takes): {}
    status 200:
      (application/json): "@waiting"
    status default:
      (application/problem+json): "@problem"
  GET /v1/cluster:
    (takes): {}
    status 200:
      (application/json): "@cluster"
    status default:
      (application/problem+json): "@problem"
  GET /v1/cluster/transactions:
    (takes):
      query key?: string
      query state?: "'aborted' | 'aborting' | 'active' | 'committed' | 'committing' | 'forgotten' | 'heuristic' | 'in-doubt' | 'preparing'"
      query participant?: string
      query coordinator?: string
      query caller?: string
      query page?: string
    status 200:
      (application/json): "@clusterTransactions"
    status default:
      (application/problem+json): "@problem"
  GET /v1/cluster/transactions/{id}:
    (takes):
      path id: string
    status 200:
      (application/json): "@clusterTransaction"
    status default:
      (application/problem+json): "@problem"
  POST /v1/cluster/transactions/{id}/abort:
    (takes):
      path id: string
      body?:
        (application/json): "@operatorAbort"
    status 200:
      (application/json): "@acted"
    status default:
      (application/problem+json): "@problem"
  POST /v1/cluster/transactions/{id}/resolve:
    (takes):
      path id: string
      body?:
        (application/json): "@operatorResolve"
    status 200:
      (application/json): "@acted"
    status default:
      (application/problem+json): "@problem"
  POST /v1/cluster/transactions/{id}/resolve-all:
    (takes):
      path id: string
      body?:
        (application/json): "@operatorResolveAll"
    status 200:
      (application/json): "@acted"
    status default:
      (application/problem+json): "@problem"
  POST /v1/cluster/transactions/{id}/forget:
    (takes):
      path id: string
      body?:
        (application/json): "@operatorForget"
    status 200:
      (application/json): "@acted"
    status default:
      (application/problem+json): "@problem"
  GET /v1/cluster/parked:
    (takes):
      query at: string
      query topic: string
      query consumer: string
      query after?: number 0..
    status 200:
      (application/json): "@parkedMessages"
    status default:
      (application/problem+json): "@problem"
  POST /v1/cluster/parked/retry:
    (takes):
      body?:
        (application/json): "@operatorParked"
    status 200:
      (application/json): "@acted"
    status default:
      (application/problem+json): "@problem"
  POST /v1/cluster/parked/drop:
    (takes):
      body?:
        (application/json): "@operatorParked"
    status 200:
      (application/json): "@acted"
    status default:
      (application/problem+json): "@problem"
  POST /v1/transactions:
    (takes):
      header Idempotency-Key?: string
      body?:
        (application/json): "@transaction"
    status 200:
      (application/json): "@outcome"
    status 202:
      (application/json): "@outcome"
    status default:
      (application/problem+json): "@problem"
  GET /v1/transactions:
    (takes):
      query state?: "'aborted' | 'aborting' | 'active' | 'committed' | 'committing' | 'forgotten' | 'heuristic' | 'in-doubt' | 'preparing'"
      query limit?: number 0..1000
      query page?: string
    status 200:
      (application/json): "@list"
    status default:
      (application/problem+json): "@problem"
  GET /v1/transactions/{id}:
    (takes):
      path id: string
    status 200:
      (application/json): "@status"
    status default:
      (application/problem+json): "@problem"
  POST /v1/transactions/begin:
    (takes):
      header Idempotency-Key?: string
      body?:
        (application/json): "@begin"
    status 200:
      (application/json): "@outcome"
    status 201:
      (application/json): "@begun"
    status 202:
      (application/json): "@outcome"
    status default:
      (application/problem+json): "@problem"
  POST /v1/transactions/{id}/branches/{participant}:
    (takes):
      path id: string
      path participant: string
      header Nemcon-Ticket?: string
      body?:
        (application/json): "@work"
    status 200:
      (application/json):
        - "@outcome"
        - results:
            (item): "@result"
        - reply:
            - "null"
            - {}
    status 202:
      (application/json): "@outcome"
    status default:
      (application/problem+json): "@problem"
  POST /v1/transactions/join:
    (takes):
      header Nemcon-Ticket: string
    status 200:
      (application/json): "@joined"
    status default:
      (application/problem+json): "@problem"
  POST /v1/transactions/leave:
    (takes):
      header Nemcon-Ticket: string
      body?:
        (application/json): "@leave"
    status 200:
      (application/json):
        - "@outcome"
        - {}
    status default:
      (application/problem+json): "@problem"
  POST /v1/parts:
    (takes):
      header Nemcon-Ticket: string
      query commit?: string
    status 200:
      (application/json):
        transaction: string
        participant: string
        first:
          (item): string
        last:
          (item): string
        close: string
    status default:
      (application/problem+json): "@problem"
  POST /v1/parts/{id}/{participant}:
    (takes):
      path id: string
      path participant: string
      header Nemcon-Ticket: string
      body?:
        (application/json):
          rows: string
    status 200:
      (application/json): {}
    status default:
      (application/problem+json): "@problem"
  POST /v1/pending-work:
    (takes):
      body?:
        (application/json):
          context?: string
    status 200:
      (text/plain): string
    status default:
      (application/problem+json): "@problem"
  POST /v1/transactions/{id}/commit:
    (takes):
      path id: string
      body?:
        (application/json): "@commit"
    status 200:
      (application/json): "@outcome"
    status 202:
      (application/json): "@outcome"
    status default:
      (application/problem+json): "@problem"
  POST /v1/transactions/{id}/abort:
    (takes):
      path id: string
    status 200:
      (application/json): "@outcome"
    status 202:
      (application/json): "@outcome"
    status default:
      (application/problem+json): "@problem"
  GET /v1/messages:
    (takes):
      query at: string
      query pageSize?: number 0..1000
      query after?: string
    status 200:
      (application/json): "@topics"
    status default:
      (application/problem+json): "@problem"
  GET /v1/messages/{topic}:
    (takes):
      path topic: string
      query at: string
      query consumer?: string
      query worker?: string
      query holdMs?: number 0..
      query lanes?: number 0..256
      query after?: number 0..
      query limit?: number 0..1000
      query waitMs?: number 0..
    status 200:
      (application/json): "@messages"
    status default:
      (application/problem+json): "@problem"
  GET /v1/members:
    (takes):
      query after?: string
      query waitMs?: number 0..
    status 200:
      (application/json): "@members"
    status default:
      (application/problem+json): "@problem"
  GET /v1/locks/{lock}:
    (takes):
      path lock: string
      query at: string
      query after?: number 0..
      query waitMs?: number 0..
    status 200:
      (application/json): "@holding"
    status default:
      (application/problem+json): "@problem"
  GET /v1/events:
    (takes):
      query transaction?: string
    status 200:
      (text/event-stream):
        - event: "'transaction'"
          data: "@status"
        - event: "'error'"
          data: "@problem"
    status default:
      (application/problem+json): "@problem"
definitions:
  transaction:
    $schema?: string
    key?: string
    keyAt?: string
    protocol?: string
    timeoutMs?: number 0..4294967295
    answerWhen?: "'applied' | 'decided'"
    branches:
      (item):
        participant: string
        operations:
          (item): "@operation"
  begin:
    protocol?: string
    timeoutMs?: number 0..4294967295
    openTimeoutMs?: number 0..4294967295
    since?: number 0..9007199254740991
    initiator?: string
    key?: string
    keyAt?: string
    tickets?:
      (item): string
    shared?:
      (item): string
  work:
    operations:
      (item): "@operation"
    last?: boolean
    timeoutMs?: number 0..4294967295
    native?: "'execute' | 'prepare' | 'query'"
  commit:
    timeoutMs?: number 0..4294967295
    value?: unknown
  leave:
    failed?: string
    unused?: boolean
  operation: unknown
  parameter:
    - boolean | null | number | string
    - integer?: string
      real?: "'-0' | '-Infinity' | 'Infinity' | 'NaN' | number"
      blob?: string
      decimal?: string
      timestamp?: string
      json?: unknown
    - (item): "@parameter"
  value:
    - null | number | string
    - integer?: string
      real?: "'-0' | '-Infinity' | 'Infinity' | 'NaN' | number"
      blob?: string
  result:
    rowsAffected: number 0..
    columns:
      (item): string
    types?:
      (item): string
    rows:
      (item):
        (item): "@value"
    unlocked?: boolean
  outcome:
    transaction: null | string
    outcome: "'aborted' | 'committed' | 'forgotten' | 'unknown'"
    reason?: string
    detail?: string
    participant?: string
    retryable?: boolean
    sqlState?: string
    errorNumber?: number 0..
    constraint?: string
    heuristic?: boolean
    value?: unknown
    branches?:
      (item):
        participant: string
        results:
          (item): "@result"
  begun:
    transaction: string
    protocol: string
    idleTimeoutMs: number 0..
    began: number 0..
    tickets?:
      (item): string
  joined:
    transaction: string
    participant: string
  status:
    transaction: string
    protocol: string
    state: "'aborted' | 'aborting' | 'active' | 'committed' | 'committing' | 'forgotten' | 'heuristic' | 'in-doubt' | 'preparing'"
    settled?: boolean
    reason?: string
    detail?: string
    participants:
      (item): string
    key?: string
    caller?: string
    startedAt: null | string
    endedAt: null | string
  list:
    transactions:
      (item): "@status"
    next?: string
  waiting:
    node: string
    role: string
    transactions:
      (item):
        node: string
        role: string
        transaction: string
        protocol: string
        state: string
        coordinator: string
        coordinatorConnected: boolean
        participants:
          (item): string
        forMs: number 0..
        locks:
          (item): string
        detail: string
        replacedBy: string
  holding:
    lock: string
    holder: string
    token: number 0..
    leftMs: number 0..
  members:
    version: string
    members:
      (item):
        name: string
        role: string
        holder: string
        address: string
        zone: string
        state: string
        up: boolean
    peers:
      (item):
        name: string
        role: string
        address: string
        holder: string
        zone: string
        up: boolean
    coordinators:
      (item):
        name: string
        role: string
        address: string
        up: boolean
  topics:
    topics:
      (item):
        topic: string
        last: number 0..
        messages: number 0..
        bytes: number 0..
  messages:
    messages:
      (item):
        position: number 0..
        key: string
        body: unknown
        transaction: string
        committedAt: string
    failures?: number 0..
    operation?: "@operation"
  cluster:
    node: string
    caller: string
    mayOperate: boolean
    problems:
      (item):
        kind: "'aborts' | 'consumer' | 'database' | 'disk' | 'heuristic' | 'in-doubt' | 'link' | 'long-open' | 'node' | 'orphaned' | 'parked'"
        title: string
        why: string
        forMs: null | number 0..
        next:
          (item):
            text: string
            command: string
        transaction: string
        count: number 0..
        consumer:
          - "null"
          - participant: string
            topic: string
            consumer: string
    nodes:
      (item):
        node: string
        role: string
        address: string
        service: string
        software: string
        answered: boolean
        why: string
        diskFull: boolean | null
        waiting: null | number 0..
        database:
          - "null"
          - kind: string
            up: boolean
            outageCause: string
            why: string
            connections:
              - "null"
              - size: number 0..
                free: number 0..
            serverConnections:
              - "null"
              - size: number 0..
                free: number 0..
            preparedSlots:
              - "null"
              - size: number 0..
                free: number 0..
    inDoubt:
      (item):
        node: string
        role: string
        address: string
        transaction: string
        protocol: string
        state: string
        coordinator: string
        coordinatorConnected: boolean
        participants:
          (item): string
        forMs: number 0..
        locks:
          (item): string
        detail: string
        replacedBy: string
        stuck: boolean
    unanswered:
      (item):
        node: string
        role: string
        address: string
        reason: string
        why: string
    decisions:
      commitsPerSecond: number 0..
      abortsPerSecond: number 0..
      p50Ms: null | number 0..
      p99Ms: null | number 0..
      aborts:
        (item):
          reason: string
          meaning: string
          count: number 0..
    topics:
      (item):
        participant: string
        topic: string
        messages: number 0..
        bytes: number 0..
    consumers:
      (item):
        participant: string
        topic: string
        consumer: string
        behind: number 0..
        parked: number 0..
        workers: number 0..
        failures: number 0..
        nextPosition: number 0..
        oldestMs: number 0..
        stuck: boolean
    locks:
      (item):
        participant: string
        lock: string
        holder: string
        token: number 0..
        leftMs: number 0..
    cutAt:
      (item): string
  clusterTransactions:
    transactions:
      (item):
        transaction: string
        state: string
        protocol: string
        participants:
          (item): string
        startedAt: null | string
        endedAt: null | string
        reason: string
        detail: string
        key: string
        caller: string
    next: string
    unanswered:
      (item):
        node: string
        role: string
        address: string
        reason: string
        why: string
  clusterTransaction:
    transaction: string
    state: string
    protocol: string
    participants:
      (item): string
    startedAt: null | string
    endedAt: null | string
    reason: string
    detail: string
    key: string
    caller: string
    coordinator: string
    convoy: string
    members:
      (item): string
    branches:
      (item):
        participant: string
        state: string
        vote: string
        votedAt: null | string
        startedAt: null | string
        endedAt: null | string
        detail: string
        locks:
          (item): string
        locksUnknown: string
        waitsFor:
          (item): string
        waiters:
          (item): string
        waitingSessions:
          (item): string
    next:
      (item):
        text: string
        command: string
    acts:
      (item):
        act: "'abort' | 'forget' | 'resolve'"
        node: string
        decision: "'' | 'abort' | 'commit'"
        label: string
        risks:
          (item): string
        command: string
    resolveAll:
      (item):
        decision: "'abort' | 'commit'"
        nodes:
          (item): string
        label: string
        risks:
          (item): string
        command: string
    mayOperate: boolean
    diagram: null | string
    unanswered:
      (item):
        node: string
        role: string
        address: string
        reason: string
        why: string
  parkedMessages:
    messages:
      (item):
        position: number 0..
        key: string
        transaction: string
        committedAt: string
        reason: string
        again: boolean
    next: number 0..
    risks:
      retry: string
      drop: string
    mayOperate: boolean
  acted:
    text: string
  operatorAbort:
    node: string
    reason: string
  operatorResolve:
    node: string
    reason: string
    decision: "'abort' | 'commit'"
  operatorResolveAll:
    decision: "'abort' | 'commit'"
    reason: string
  operatorForget:
    node: string
    reason: string
  operatorParked:
    participant: string
    topic: string
    consumer: string
    position: number 1..9007199254740991
    reason: string
  problem:
    type: string
    title: string
    status: number 0..
    reason: string
    detail: string
    retryable: boolean
