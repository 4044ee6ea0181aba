/**
 * The layout of src/. Each folder is a feature, and each folder in a feature is a module. The
 * import rules, the tables in docs/architecture.md and in the READMEs of the features, and the
 * tests of the lint rules are derived from this list. biome.json repeats the modules that have
 * flags, and test/tooling checks that the two agree.
 */
export interface Feature {
  /** The description of the feature in docs/architecture.md. */
  readonly holds: string
  /**
   * The other features that this one may import, each with the reason. `core` and `cluster` need no
   * entry. Only earlier features can be named, so there are no cycles.
   */
  readonly imports?: Readonly<Record<string, string>>
  /** The modules from the lowest up. Within its feature, a module may import only earlier ones. */
  readonly modules: Readonly<Record<string, Module>>
}

export interface Module {
  readonly holds: string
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
   * Marks the parts of the client, which also run in browsers. They have no `index.ts`, because an
   * entry point takes only the files that it needs.
   */
  readonly isClient?: true
  /**
   * The folders of the module with their descriptions, from the lowest up. A folder may import only
   * earlier ones. The files beside the folders may import them all.
   */
  readonly folders?: Readonly<Record<string, string>>
}

const PURE = { isPure: true } as const
const PURE_AND_HOT = { isPure: true, isHotPath: true } as const
const CLIENT = { isClient: true, isHotPath: true } as const

const core: Feature = {
  holds: 'What every feature builds on: the wire, connections, storage, calls, topics and settings',
  modules: {
    base: {
      holds: 'Interfaces for clocks, timers and randomness, and general building blocks',
      ...PURE_AND_HOT,
    },
    files: { holds: 'Reads the text and JSON files that users write' },
    'env-files': { holds: 'Reads `.env` files as Next.js does' },
    wire: {
      holds: 'The messages of the protocol, their validation and encoding, and error codes',
      isHotPath: true,
    },
    transport: { holds: 'WebSocket and TCP connections: listening, dialling, keep-alive and TLS' },
    telemetry: {
      holds: 'The contracts through which features log, measure, trace and state faults',
      ...PURE,
    },
    storage: { holds: 'Stores for keys and logs, and the connections to SQLite and PostgreSQL' },
    pubsub: { holds: 'The topic exchange, its backlog and its forwarding', ...PURE_AND_HOT },
    rpc: {
      holds: 'The registry of functions, and the execution and forwarding of calls',
      ...PURE_AND_HOT,
    },
    client: { holds: 'The calls, subscriptions, contracts and errors of clients', ...CLIENT },
    platform: {
      holds: 'What the runtime offers, and what it lacks. Each file is loaded by itself',
    },
    settings: { holds: 'The schema of all settings, and the parsers and pages derived from it' },
  },
}

const cluster: Feature = {
  holds: 'How nodes find, trust and track each other, and the contract of a system',
  modules: {
    fabric: { holds: 'The catalog, gossip, membership, peers and dialling', ...PURE_AND_HOT },
    authorization: { holds: 'The rights of tokens, namespace rules and tenants', ...PURE },
    contract: { holds: 'The interfaces between a node and its systems', ...PURE },
    commands: { holds: 'Calls that wait, or that can be read while they run', ...PURE },
    records: { holds: 'Records that all nodes exchange' },
    persistence: { holds: "The node's storage directory and its snapshots" },
    replicas: { holds: 'Replicas that find each other through one database' },
    presence: { holds: 'Who is present on a topic' },
    tokens: { holds: 'Signed tokens and their revocation' },
    users: { holds: "The logins, grants and revocations of an application's users" },
  },
}

const jobs: Feature = {
  holds: 'Queues, jobs, workflows, their output and their limits',
  modules: {
    wire: { holds: 'The operations of queues, and the records of jobs and steps', isHotPath: true },
    storage: { holds: 'The tables and statements of queues in memory, SQLite and PostgreSQL' },
    encryption: { holds: 'The keys of a process, and the cipher' },
    server: {
      holds: 'The queues of a node',
      ...PURE_AND_HOT,
      folders: {
        front: 'The rules that hold on every storage, and the interface of an engine',
        'engines/local': 'The engine for memory and SQLite',
        'engines/postgres': 'The engine for PostgreSQL',
        diagnosis: "The doctor's rules for queues, and the watch of consumers",
        registry: 'The queues of a node by name, with their routes and schedules',
        output: 'Stores the output of jobs, and serves its readers',
        jobs: 'Submitting, cancelling and finding jobs, and their dependencies',
        limits: 'The rate and concurrency limits that the steps of workflows share',
        erasure: 'Erases runs, jobs and messages with their descendants',
        events: 'Stores events, and gives them their effects on workflows',
        deployments: 'Decides which deployments of workers without a node count',
        service: 'The job service: every operation on messages, jobs and runs, without a fabric',
        remote: 'Queues on other nodes and in other clusters, and the merging of two queues',
        serving: 'How a node reaches the queues and jobs of the fabric',
        functions: 'Offers the job service on the wire, and manages the queues of a cluster',
        actions: 'The actions of operators',
      },
    },
    client: { holds: 'Senders, consumers, job handles and output', ...CLIENT },
    workflows: { holds: 'The workflow engine, which runs in the worker', ...CLIENT },
    api: {
      holds: 'The classes from which clients and nodes get their methods for jobs',
      ...CLIENT,
    },
    'database-client': { holds: 'The client that needs only PostgreSQL' },
    replay: { holds: 'Runs the code of workflows on exported histories' },
  },
}

const cache: Feature = {
  holds: 'The shared cache',
  modules: {
    wire: { holds: 'The keys and messages of the cache', isHotPath: true },
    server: { holds: "A node's part of the cache, and its copies on other nodes", ...PURE },
    client: { holds: 'The methods of `client.cache`', ...CLIENT },
  },
}

const coordination: Feature = {
  holds: 'Locks, leader election and shared settings, on Raft or PostgreSQL',
  modules: {
    server: {
      holds: 'Raft, the state machines on it, and their counterpart in PostgreSQL',
      ...PURE,
    },
    client: { holds: 'The methods of `client.coordination`', ...CLIENT },
  },
}

const federation: Feature = {
  holds: 'Routes between clusters, hubs, discovery and DNS',
  modules: {
    routing: { holds: 'Finds the routes to other clusters', ...PURE_AND_HOT },
    hubs: { holds: 'The links between hubs and their leaves', ...PURE_AND_HOT },
    'hub-calls': { holds: 'Calls through hubs, and what operators see of hubs' },
    discovery: { holds: 'Queries of the catalog, namespace rules and summaries', ...PURE },
    dns: { holds: 'Named services and the DNS gateway' },
    autodiscovery: { holds: 'Finds nodes in files, HTTP, DNS, Consul, etcd and Kubernetes' },
  },
}

const extras: Feature = {
  holds: 'Side products that most applications do not use',
  modules: {
    ledger: { holds: 'A signed, append-only record that several parties can verify', ...PURE },
    proposals: { holds: 'Votes among the nodes', ...PURE },
    recovery: { holds: 'Judges whether other clusters are slow or lost', ...PURE },
    toolkit: { holds: 'A library for other protocols, which only `mpreg/transport` loads' },
  },
}

const observe: Feature = {
  holds: 'Recording, diagnosis, alerts and the HTTP API',
  imports: { jobs: 'The HTTP API lists jobs, and the recording measures the stores of queues' },
  modules: {
    recording: {
      holds: 'Measures routes, drivers, outgoing requests, foreign spans, topics and storage',
    },
    tracing: { holds: 'The export of traces' },
    audit: { holds: 'The audit log' },
    silences: { holds: 'The silences of alerts' },
    diagnosis: {
      holds: 'Says what is wrong and why',
      folders: {
        rules: "The doctor's rules for the fabric, which make findings from facts",
        accounts: 'Divides the time, the failures and the load of some work among their sources',
        cases: 'Finds what separates the bad cases of some work from its good ones',
        detectors: 'Finds the work that has become worse, in the table of measurements',
        waits: 'Follows stuck work to what it waits for, and on to the holders of that',
        causes: 'Walks from harmed work to the origin of its harm, and so decides every cause',
        investigation: 'Shows the walk through the history, with what lies beside it, on request',
        releases: 'Says whether a release has made any work worse, from the history of its rollout',
        doctor: 'Runs all rules',
        problems: 'The list of problems over time',
        alerts: 'Watches thresholds, shows alerts, and decides whom to notify',
        channels: 'Sends notifications, with one file for each kind of destination',
      },
    },
    'http-api': { holds: 'The monitoring service, which reads the views that a node gives it' },
  },
}

const node: Feature = {
  holds: 'Puts the features together, as a node and as its client',
  imports: {
    jobs: 'A node runs queues and opens their tables, and its client has their methods',
    cache: 'A node can run the cache, and its client has its methods',
    coordination: 'A node can run Raft and locks, and its client has their methods',
    federation: 'A node routes calls to other clusters, and answers discovery',
    extras: 'A node can run the ledger, votes and recovery',
    observe: 'A node records its work, and serves its diagnosis',
  },
  modules: {
    storage: {
      holds: 'Opens SQLite or PostgreSQL with the tables of all features, and migrates them',
    },
    client: { holds: 'The clients that applications connect with', ...CLIENT },
    host: {
      holds: 'Connects the parts of one node: functions, topics, systems and links',
      folders: {
        runtime: 'The process: its ports, memory and output',
        processes: 'Calls between the processes of one machine',
        placement:
          'Finds the functions of other nodes, says why one is missing, and runs worker threads',
        systems: 'The list of all systems, and their life cycle',
        sessions: 'Serves the connections of clients, users and other nodes',
        core: 'The parts that exist from the creation of a node, and its drain',
        fabric:
          'The parts that exist once the node listens: links, gossip, routing and remote calls',
      },
    },
    diagnosis: {
      holds: "Feeds this node's facts and measurements to the diagnosis",
      folders: {
        thresholds: "Connects a node's figures to the thresholds, and its alerts to the notifier",
        routes: 'Asks each hop of a route to another cluster, and finds where it ends',
        facts: 'Collects the facts of this node',
        explain: 'Explains a function, a peer or a route',
        degradations: 'Sends each row of measurements to the node that judges it',
        'fabric-problems': "Exchanges findings with other nodes, and keeps this node's list",
      },
    },
    management: {
      holds: 'Answers the questions of operators, and carries out their actions',
      folders: {
        common: 'What the other folders share: the node, its log, events and acknowledgements',
        work: 'The history of measurements, and the changes and resources of this node',
        waits: 'Asks the nodes what their work waits for, and keeps the chain with its finding',
        history: 'Samples gauges and rates for the charts of timelines',
        calls: 'The story and the trace of one call',
        clients: 'The connected clients',
        jobs: 'The jobs of this node',
        nodes: 'The list of nodes, with their details, logs and settings',
        evidence: 'Stores traces and log lines beyond their process, and keeps those of problems',
        workers:
          'Records and judges the calls of the workers without a node, and their measurements',
        logs: 'Reads the logs of all nodes from cursors, and leases scopes to their followers',
        gaps: 'Which nodes have run and when, for the gaps of answers and the targets of Prometheus',
        traces: 'Searches, watches and assembles the kept traces of all nodes',
        fabric:
          'The lists of the whole fabric: clusters, catalog, clients, tokens, changes and audit records',
        queues: 'The messages and statistics of queues',
        actions: 'Runs and records all actions, and declares those that belong to no system',
        answers: "This node's answers to other nodes, and the answers for the whole fabric",
        profiles: 'Takes profiles of the process, and attaches them to findings',
        monitoring: 'Starts all this, and gives `http-api` its views',
      },
    },
    worker: { holds: 'The worker that needs only PostgreSQL' },
    app: {
      holds: 'Turns settings into a running node, and is what applications see of it',
      folders: {
        program: 'The senders and consumers of the application that embeds the node',
        web: "Serves on the port of the application's web server",
        multiprocess: 'Runs one node on each core of a machine',
        lifecycle: 'Creates, starts and stops a node',
      },
    },
    preload: { holds: 'The node of `mpreg/register`, which only watches its process' },
  },
}

const integrations: Feature = {
  holds: 'Next.js, React, NestJS and the AI SDK',
  imports: {
    jobs: 'The hooks and the AI SDK follow jobs and workflows',
    node: 'They start nodes and connect clients',
  },
  modules: {
    nestjs: { holds: 'The module and the decorators for NestJS' },
    next: { holds: 'Starts, reloads and stops the node of a Next.js server' },
    react: { holds: 'The hooks for React' },
    'ai-client': { holds: "The transport for the AI SDK's `useChat`" },
    ai: { holds: "Runs the AI SDK's loop as a workflow" },
  },
}

const tools: Feature = {
  holds: 'The command line, the simulator, fabrics for tests and the debug tools',
  imports: {
    jobs: 'Commands send, inspect and replay jobs',
    cache: 'Commands read and write the cache',
    federation: 'Commands query DNS and the sources of autodiscovery',
    extras: 'Commands verify a ledger',
    observe: 'Commands run the doctor',
    node: 'They start nodes and connect clients',
  },
  modules: {
    sim: { holds: 'The simulator' },
    testing: { holds: 'Fabrics for tests, on real sockets' },
    debug: { holds: 'Analyses logs, repeats tests, and observes fabrics from the outside' },
    cli: { holds: 'The commands of `mpreg`, which `src/cli/main.ts` starts' },
  },
}

export const features: Readonly<Record<string, Feature>> = {
  ...{ core, cluster, jobs, cache, coordination, federation, extras },
  ...{ observe, node, integrations, tools },
}

/** All modules by their path below src/, such as `jobs/server`. */
export const modules: ReadonlyMap<string, Module> = new Map(
  Object.entries(features).flatMap(([feature, { modules: own }]) =>
    Object.entries(own).map(([name, module]) => [`${feature}/${name}`, module] as const),
  ),
)

function modulesWith(flag: 'isPure' | 'isHotPath' | 'isClient'): string[] {
  return [...modules].filter(([, module]) => module[flag]).map(([name]) => name)
}

/** The pure modules, and the folders of the diagnosis that only decide. */
export const pureModules: readonly string[] = [
  ...modulesWith('isPure'),
  ...['rules', 'detectors', 'waits', 'doctor', 'problems', 'alerts'].map(
    (folder) => `observe/diagnosis/${folder}`,
  ),
]
export const hotPathModules: readonly string[] = modulesWith('isHotPath')
export const clientModules: readonly string[] = modulesWith('isClient')
