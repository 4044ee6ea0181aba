/**
 * The modules of src/, named by their folders and listed from the lowest layer up. The import
 * rules, the table in docs/architecture.md and the tests of the lint rules are derived from this
 * list. biome.json repeats the modules that have flags, and test/tooling checks that the two agree.
 */
export interface Layer {
  /** The modules of this layer. They must not import one another. */
  readonly modules: readonly string[]
  /** The description of these modules in docs/architecture.md. */
  readonly holds: string
  /**
   * The modules that this layer may import. Defaults to all modules of earlier layers that are not
   * reserved.
   */
  readonly sees?: readonly string[]
  /** Reserved modules that this layer may import in addition to the default ones. */
  readonly alsoSees?: readonly string[]
  /** A reserved module may only be imported by modules that list it in `sees` or `alsoSees`. */
  readonly isReserved?: true
  /**
   * A pure module uses time, randomness, timers, files and sockets only through `Env`, so that it
   * runs unchanged in the simulator.
   */
  readonly isPure?: true
  /**
   * Marks modules that handle messages. In these modules, a function literal must not be assigned
   * directly to a property.
   */
  readonly isHotPath?: true
  /**
   * The folders of each module with their descriptions, from the lowest up. A folder may import
   * only earlier ones. The files beside the folders may import them all.
   */
  readonly folders?: Readonly<Record<string, string>>
}

/** The reserved systems, which the modules that run a node may import. */
const SYSTEMS = [
  ...['queue', 'cache', 'discovery', 'commands', 'dns', 'autodiscovery'].map(
    (name) => `systems/${name}`,
  ),
  ...['ledger', 'recovery', 'proposals'].map((name) => `extras/${name}`),
]

export const layers: readonly Layer[] = [
  {
    modules: ['base'],
    holds:
      'General building blocks: interfaces for clocks and timers, randomness, ids, vector clocks, tries, version ranges, histograms, rate limiters',
    isPure: true,
    isHotPath: true,
  },
  {
    modules: ['files'],
    holds:
      'Reads the text and JSON files that users write: settings, tokens, certificates, rules and scenarios',
    isReserved: true,
  },
  {
    modules: ['wire'],
    holds:
      'The wire protocol: message types, their validation and encoding, topic names and error codes',
    isHotPath: true,
  },
  {
    modules: ['transport'],
    holds: 'WebSocket and TCP connections: listening, dialling, keep-alive and access control',
    alsoSees: ['files'],
  },
  {
    modules: ['extras/toolkit'],
    holds: 'A library for writing other protocols. See [Extras](#extras)',
    isReserved: true,
  },
  {
    modules: ['telemetry'],
    holds: 'Logs, metrics, traces, events, health and explanations. This module opens no sockets',
    isPure: true,
  },
  {
    modules: ['settings'],
    holds:
      'The settings schema, and the types, validation, file loading, command-line options and reference page that derive from it',
    alsoSees: ['files'],
    isReserved: true,
  },
  {
    modules: ['storage'],
    holds: 'Key-value, queue and log stores with interchangeable back ends',
    alsoSees: ['files'],
  },
  {
    modules: ['fabric'],
    holds: 'The control plane: catalog, gossip, membership, peers, routing, federation',
    isPure: true,
    isHotPath: true,
  },
  {
    modules: ['pubsub'],
    holds: 'Topic exchange, backlog, forwarding',
    isPure: true,
    isHotPath: true,
  },
  {
    modules: ['rpc'],
    holds: 'Function registry, dependency resolution, execution, forwarding',
    isPure: true,
    isHotPath: true,
  },
  {
    modules: ['authorization'],
    holds:
      'Access control: token rights, namespace rules, tenants, and the filter for discovery results',
    alsoSees: ['settings'],
    isPure: true,
  },
  {
    modules: ['systems/contract'],
    holds: 'The interfaces between a node and its systems',
    alsoSees: ['settings'],
    isPure: true,
  },
  {
    modules: ['systems/coordination'],
    holds:
      'Raft as a state machine with separate storage and driver, and the locks and shared settings built on it',
    alsoSees: ['settings'],
    isPure: true,
  },
  {
    modules: ['systems/queue'],
    holds: 'Queues, jobs and the storage of workflows',
    alsoSees: ['settings'],
    isPure: true,
    isReserved: true,
    folders: {
      front: 'The rules that hold on every storage, and the interface of an engine',
      'engines/local': 'The engine for memory and SQLite',
      'engines/postgres': 'The engine for PostgreSQL',
      diagnosis: "The doctor's rules for queues, and the watch of consumers",
      registry: 'The queues of a node by name, with their routes and schedules',
      remote: 'Queues on other nodes and in other clusters, and the merging of two queues',
      serving: 'What the functions and the node use of the queues, including the older API',
      output: 'Stores the output of jobs, and serves its readers',
      jobs: 'Submitting, cancelling and finding jobs, and their dependencies',
      limits: 'The rate and concurrency limits that the steps of workflows share',
      functions: 'The implementations of the operations that clients call',
      actions: 'The actions of operators',
    },
  },
  {
    modules: ['systems/cache', 'systems/discovery', 'systems/commands'],
    holds: 'Independent systems that do not import one another',
    alsoSees: ['settings'],
    isPure: true,
    isReserved: true,
  },
  {
    modules: ['extras/ledger', 'extras/recovery', 'extras/proposals'],
    holds: 'Systems that most applications do not use. See [Extras](#extras)',
    alsoSees: ['settings'],
    isPure: true,
    isReserved: true,
  },
  {
    modules: ['systems/dns'],
    holds: 'Named services and the DNS gateway, which opens its own sockets',
    sees: [
      'base',
      'wire',
      'telemetry',
      'settings',
      'storage',
      'fabric',
      'rpc',
      'authorization',
      'systems/contract',
    ],
    isReserved: true,
  },
  {
    modules: ['systems/autodiscovery'],
    holds:
      'Finds nodes and clusters in external registries: files, HTTP, DNS, Consul, etcd, Kubernetes',
    sees: ['base', 'files', 'wire', 'telemetry', 'settings', 'fabric', 'systems/contract'],
    isReserved: true,
  },
  {
    modules: ['systems/records', 'systems/persistence', 'systems/hubs'],
    holds: 'Records that all nodes exchange, the storage directory, and calls through hubs',
    alsoSees: ['files', 'settings'],
  },
  {
    modules: [
      'systems/audit',
      'systems/silences',
      'systems/tokens',
      'systems/replicas',
      'systems/presence',
    ],
    holds: 'The audit log, silences, signed tokens, replicas that share a database, and presence',
    alsoSees: ['files', 'settings'],
  },
  {
    modules: ['systems/users'],
    holds: "The logins, grants and revocations of an application's users",
    alsoSees: ['settings'],
  },
  {
    modules: ['http-api'],
    holds:
      'The monitoring service and management API. It reads telemetry and the views that the node provides',
    sees: ['base', 'wire', 'transport', 'telemetry'],
    isReserved: true,
  },
  {
    modules: ['client'],
    holds: 'The client library, for Node.js and browsers',
    sees: ['base', 'wire'],
    isReserved: true,
    isHotPath: true,
  },
  {
    modules: ['platform'],
    holds:
      'What the entry points need from Node.js: the version check, the name of the running program, and the link to its OpenTelemetry SDK',
    sees: ['base', 'telemetry', 'client'],
    isReserved: true,
  },
  {
    modules: ['database-client'],
    holds: 'The client that needs only PostgreSQL. It runs the functions of queues by itself',
    sees: ['base', 'wire', 'storage', 'rpc', 'systems/contract', 'client'],
    isReserved: true,
  },
  {
    modules: ['replay'],
    holds:
      'Runs the code of workflows on exported histories, and checks new code against open runs',
    sees: ['base', 'files', 'wire', 'client'],
    isReserved: true,
  },
  {
    modules: ['host'],
    holds: 'Connects the parts of one node: functions, topics, systems, sessions and links',
    alsoSees: ['files', 'settings', ...SYSTEMS, 'http-api'],
    isReserved: true,
    folders: {
      runtime: 'The process: its ports, memory, output and version',
      tracing: 'The export of traces',
      work: 'Records requests, topics, connections and storage in the table of measurements',
      processes: 'Calls between the processes of one machine',
      placement:
        'Finds the functions of other nodes, says why one is missing, and runs worker threads',
      systems: 'The list of all systems, and their life cycle',
      sessions: 'Serves the connections of clients, users and other nodes',
      core: 'The parts that exist from the creation of a node, and its drain',
      fabric: 'The parts that exist once the node listens: links, gossip, routing and remote calls',
    },
  },
  {
    modules: ['diagnosis'],
    holds: 'Says what is wrong and why: rules, detectors, problems, alerts and explanations',
    alsoSees: ['settings', ...SYSTEMS, 'host'],
    isReserved: true,
    folders: {
      rules: "The doctor's rules for the fabric, which make findings from facts",
      accounts: 'Divides the time, the failures and the load of some work among their sources',
      cases: 'Finds what separates the bad cases of some work from its good ones',
      detectors: 'Finds the work that has become worse, in the table of measurements',
      investigation: 'Follows the accounts of the history from an effect to its cause, on request',
      releases: 'Says whether a release has made any work worse, from the history of its rollout',
      doctor: 'Runs all rules, and sorts the findings under their causes',
      problems: 'The list of problems over time',
      alerts: 'Watches thresholds, shows alerts, and decides whom to notify',
      channels: 'Sends notifications, with one file for each kind of destination',
      thresholds: "Connects a node's figures to the thresholds, and its alerts to the notifier",
      facts: 'Collects the facts of this node',
      explain: 'Explains a function, a peer or a route',
      degradations: 'Sends each row of measurements to the node that judges it',
      'fabric-problems': "Exchanges findings with other nodes, and keeps this node's list",
    },
  },
  {
    modules: ['management'],
    holds: 'Answers the questions of operators, and carries out their actions',
    alsoSees: ['files', 'settings', ...SYSTEMS, 'http-api', 'host', 'diagnosis'],
    isReserved: true,
    folders: {
      common: 'What the other folders share: the node, its log, events and acknowledgements',
      work: 'The history of measurements, and the changes and resources of this node',
      history: 'Samples gauges and rates for the charts of timelines',
      calls: 'The story and the trace of one call',
      clients: 'The connected clients',
      jobs: 'The jobs of this node',
      nodes: 'The list of nodes, with their details, logs and settings',
      fabric:
        'The lists of the whole fabric: clusters, catalog, clients, tokens, changes and audit records',
      queues: 'The messages and statistics of queues',
      actions: 'Runs and records all actions, and declares those that belong to no system',
      answers: "This node's answers to other nodes, and the answers for the whole fabric",
      profiles: 'Takes profiles of the process, and attaches them to findings',
      monitoring: 'Starts all this, and gives `http-api` its views',
    },
  },
  {
    modules: ['node'],
    holds: 'Turns settings into a running node, and is what applications see of it',
    alsoSees: ['files', 'settings', ...SYSTEMS, 'http-api', 'host', 'diagnosis', 'management'],
    isReserved: true,
    folders: {
      program: 'The senders and consumers of the application that embeds the node',
      web: "Serves on the port of the application's web server",
      multiprocess: 'Runs one node on each core of a machine',
      lifecycle: 'Creates, starts and stops a node',
    },
  },
  {
    modules: ['sim'],
    holds: 'The simulator',
    alsoSees: [...SYSTEMS, 'http-api', 'node'],
    isReserved: true,
  },
  {
    modules: ['nestjs'],
    holds: 'The module and the decorators for NestJS',
    sees: ['wire', 'rpc', 'node'],
    isReserved: true,
  },
  {
    modules: ['next'],
    holds: 'Starts, reloads and stops the node of a Next.js server',
    sees: ['base', 'wire', 'client', 'node'],
    isReserved: true,
  },
  {
    modules: ['react'],
    holds: 'The hooks for React',
    sees: ['base', 'client'],
    isReserved: true,
  },
  {
    modules: ['ai-client'],
    holds: "The transport for the AI SDK's `useChat`",
    sees: ['base', 'client'],
    isReserved: true,
  },
  {
    modules: ['ai'],
    holds: "Runs the AI SDK's loop as a workflow",
    sees: ['base', 'wire', 'rpc', 'client', 'node', 'ai-client'],
    isReserved: true,
  },
  {
    modules: ['testing'],
    holds: 'Fabrics for tests, on real sockets',
    sees: ['base', 'transport', 'rpc', 'client', 'node', 'sim'],
    isReserved: true,
  },
  {
    modules: ['extras/debug'],
    holds: 'Debugging tools that analyse logs, repeat tests and observe fabrics that they start',
    sees: ['base', 'files', 'telemetry', 'transport', 'client', 'node', 'testing'],
    isReserved: true,
  },
  {
    modules: ['cli'],
    holds:
      'The `mpreg` command: argument parsing, output, the interactive console, the demonstrations, and the logic that only commands need',
    sees: [
      'base',
      'files',
      'wire',
      'telemetry',
      'storage',
      'extras/ledger',
      'systems/dns',
      'systems/autodiscovery',
      'client',
      'database-client',
      'replay',
      'diagnosis',
      'node',
      'sim',
      'extras/debug',
    ],
    isReserved: true,
  },
]

/** Maps each module to the modules that it may import. */
export const sees: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  layers.flatMap((line, index) => {
    const open = layers
      .slice(0, index)
      .filter(({ isReserved }) => isReserved !== true)
      .flatMap(({ modules }) => modules)
    const seen = line.sees ?? [...open, ...(line.alsoSees ?? [])]
    return line.modules.map((module) => [module, seen] as const)
  }),
)

/** The pure modules, and the folders of `diagnosis` that only decide. */
export const pureModules: readonly string[] = [
  ...layers.filter(({ isPure }) => isPure === true).flatMap(({ modules }) => modules),
  ...['rules', 'detectors', 'doctor', 'problems', 'alerts'].map((folder) => `diagnosis/${folder}`),
]

/** The modules on the hot path. Among the systems, only the queue system handles every message. */
export const hotPathModules: readonly string[] = [
  ...layers.filter(({ isHotPath }) => isHotPath === true).flatMap(({ modules }) => modules),
  'systems/queue',
]
