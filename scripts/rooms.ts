/**
 * The rooms of src/, lowest first, by their folders. The import rules, the table in docs/architecture.md and the tests of the linter's rules are derived from this
 * list; biome.json repeats the marked ones, which test/house checks.
 */
export interface RoomLine {
  /** Rooms on one line do not import one another. */
  readonly rooms: readonly string[]
  /** What is in them, as docs/architecture.md says it. */
  readonly holds: string
  /** Rooms they import. Default: all open ones on earlier lines. */
  readonly sees?: readonly string[]
  /** Reserved rooms they import besides those. */
  readonly alsoSees?: readonly string[]
  /** Only rooms that name a reserved room may import it. */
  readonly isReserved?: true
  /** Time, chance, timers, files and sockets reach it through `Env` alone, so that it runs unchanged in the simulator. */
  readonly isPure?: true
  /** It handles messages: no function is written in an assignment to a property there. */
  readonly isBusy?: true
}

export const roomLines: readonly RoomLine[] = [
  {
    rooms: ['base'],
    holds:
      'Algorithms that know neither MPREG nor the outside world: clocks and timers as interfaces, randomness, ids, vector clocks, tries, version ranges, histograms, rate limiters',
    isPure: true,
    isBusy: true,
  },
  {
    rooms: ['files'],
    holds:
      'Text files, JSON and paths as people write them: the one reader for settings, tokens, certificates, rules and scenarios',
    isReserved: true,
  },
  {
    rooms: ['wire'],
    holds:
      'What crosses a socket: message types, their validation and encoding, topic names, error codes. No behaviour',
    isBusy: true,
  },
  {
    rooms: ['transport'],
    holds:
      'Connections: WebSocket and TCP, with listening, dialling, keep-alive and access control',
    alsoSees: ['files'],
  },
  {
    rooms: ['telemetry'],
    holds: 'Logs, metrics, traces, events, health and explanations. No sockets',
    isPure: true,
  },
  {
    rooms: ['settings'],
    holds:
      'The table of settings, and what follows from it: types, checks, files, command-line options, the guide',
    alsoSees: ['files'],
    isReserved: true,
  },
  { rooms: ['storage'], holds: 'Key-value, queue and log stores with interchangeable back ends' },
  {
    rooms: ['fabric'],
    holds: 'The control plane: catalog, gossip, membership, peers, routing, federation',
    isPure: true,
    isBusy: true,
  },
  { rooms: ['pubsub'], holds: 'Topic exchange, backlog, forwarding', isPure: true, isBusy: true },
  {
    rooms: ['rpc'],
    holds: 'Function registry, dependency resolution, execution, forwarding',
    isPure: true,
    isBusy: true,
  },
  {
    rooms: ['visibility'],
    holds:
      'Who may see what: namespace rules, tenants, and the gate that every answer of discovery passes',
    alsoSees: ['settings'],
    isPure: true,
  },
  {
    rooms: ['system'],
    holds:
      'The contract between a node and its systems, as types: what a system declares, what it gets, what it gives',
    alsoSees: ['settings'],
    isPure: true,
  },
  {
    rooms: ['systems/coordination'],
    holds: 'Consensus as a state machine, with its storage and driver apart',
    alsoSees: ['settings'],
    isPure: true,
  },
  {
    rooms: [
      'systems/queue',
      'systems/cache',
      'systems/ledger',
      'systems/discovery',
      'systems/recovery',
      'systems/proposals',
      'systems/commands',
    ],
    holds: 'Systems on the same level that do not know one another',
    alsoSees: ['settings'],
    isPure: true,
  },
  {
    rooms: ['systems/dns'],
    holds:
      'Services by name, and the DNS gateway. It listens by itself: a client of the DNS is no client of the fabric',
    sees: [
      'base',
      'wire',
      'telemetry',
      'settings',
      'storage',
      'fabric',
      'rpc',
      'visibility',
      'system',
    ],
    isReserved: true,
  },
  {
    rooms: ['systems/autodiscovery'],
    holds:
      'Nodes and clusters found in the registries of others: files, HTTP, the DNS, Consul, etcd, Kubernetes',
    sees: ['base', 'files', 'wire', 'telemetry', 'settings', 'fabric', 'system'],
    isReserved: true,
  },
  {
    rooms: ['monitor'],
    holds: 'The HTTP surface. It reads telemetry, and views that the node provides',
    sees: ['base', 'wire', 'telemetry'],
    isReserved: true,
  },
  {
    rooms: ['client'],
    holds: 'What applications use. It runs in browsers too',
    sees: ['base', 'wire'],
    isReserved: true,
    isBusy: true,
  },
  {
    rooms: ['node'],
    holds: 'Turns settings into a running node, and connects all parts',
    alsoSees: ['files', 'settings', 'systems/dns', 'systems/autodiscovery', 'monitor'],
    isReserved: true,
  },
  { rooms: ['sim'], holds: 'The simulator', alsoSees: ['monitor', 'node'], isReserved: true },
  {
    rooms: ['nestjs'],
    holds: 'The module and the decorators for NestJS',
    sees: ['wire', 'rpc', 'node'],
    isReserved: true,
  },
  {
    rooms: ['testing'],
    holds: 'Fabrics for tests, on real sockets',
    sees: ['base', 'transport', 'node', 'sim'],
    isReserved: true,
  },
  {
    rooms: ['debug'],
    holds:
      'The tools that prove faults: they read logs, run tests under evidence, and watch fabrics that they start',
    sees: ['base', 'files', 'telemetry', 'transport', 'client', 'node', 'testing'],
    isReserved: true,
  },
  {
    rooms: ['cli'],
    holds: 'The `mpreg` command: reads arguments and formats output. No logic',
    sees: [
      'base',
      'files',
      'telemetry',
      'storage',
      'systems/ledger',
      'systems/dns',
      'systems/autodiscovery',
      'client',
      'node',
      'sim',
      'debug',
    ],
    isReserved: true,
  },
]

/** Room -> the rooms it may import. */
export const sees: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  roomLines.flatMap((line, index) => {
    const open = roomLines
      .slice(0, index)
      .filter(({ isReserved }) => isReserved !== true)
      .flatMap(({ rooms }) => rooms)
    const seen = line.sees ?? [...open, ...(line.alsoSees ?? [])]
    return line.rooms.map((room) => [room, seen] as const)
  }),
)

export const pureRooms: readonly string[] = roomLines
  .filter(({ isPure }) => isPure === true)
  .flatMap(({ rooms }) => rooms)

/** Of the systems only queues see every message. */
export const busyRooms: readonly string[] = [
  ...roomLines.filter(({ isBusy }) => isBusy === true).flatMap(({ rooms }) => rooms),
  'systems/queue',
]
