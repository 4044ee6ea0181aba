/**
 * The commands and command groups directly under `mpreg`. Each is declared in a separate file,
 * which is loaded only when the command line names the command, so running one command does not
 * load the others.
 */
import type { Command } from 'commander'
import { debugTools } from '../debug/tools.ts'
import type { SystemDemos } from './demos/demo.ts'
import type { TourChapter } from './tour/chapter.ts'

export interface TopCommand {
  readonly name: string
  readonly summary: string
  /**
   * One example per subcommand, shown in its `--help`. The key '' stands for the command itself. A
   * test runs the examples in this order, so each may use what earlier ones created.
   */
  readonly examples?: Readonly<Record<string, string>>
  /** Adds options and sub-commands to `command`. */
  declare(command: Command, context: DeclareContext): Promise<void>
}

export interface DeclareContext {
  readonly program: Command
  readonly version: string
  /** The command-line arguments. */
  readonly words: readonly string[]
  /** Returns the program with all commands declared. */
  readonly whole: () => Promise<Command>
  /**
   * Returns the program with the named top-level command declared in addition to the running one.
   */
  readonly withCommand: (name: string) => Promise<Command>
}

const registry = () => import('./federation/registry-commands.ts')
const federation = () => import('./federation/config.ts')

/** The demo of each system, as run by `mpreg demo`. */
const systemDemos: SystemDemos = {
  rpc: async () => (await import('./demos/rpc.ts')).showRpc,
  commands: async () => (await import('./demos/commands.ts')).showCommands,
  pubsub: async () => (await import('./demos/pubsub.ts')).showPubsub,
  queue: async () => (await import('./demos/queue.ts')).showQueue,
  cache: async () => (await import('./demos/cache.ts')).showCache,
  dns: async () => (await import('./demos/dns.ts')).showDns,
  proposals: async () => (await import('./demos/proposals.ts')).showProposals,
  ledger: async () => (await import('./demos/ledger.ts')).showLedger,
  federation: async () => (await import('./demos/federation.ts')).showFederation,
  monitoring: async () => (await import('./demos/monitoring.ts')).showMonitoring,
}

/**
 * Returns the chapters about systems for the `npm start` tour, in the order in which they are
 * shown.
 */
export async function tourChapters(): Promise<readonly TourChapter[]> {
  return [(await import('./demos/cache.ts')).cacheChapter]
}

/** The commands that `mpreg --help` shows, in its order. `mpreg --help --all` adds the others. */
export const mainCommands: readonly string[] = [
  'init',
  'server',
  'run',
  'client',
  'queue',
  'job',
  'workflow',
  'cache',
  'doctor',
  'investigate',
  'dashboard',
  'work',
  'trace',
  'logs',
  'profile',
  'what',
  'explain',
  'monitor',
  'discovery',
  'report',
  'debug',
  'node',
  'act',
  'token',
]

/**
 * Scripts match how the Python implementation describes `monitor`, `discovery`, `report`, `config`
 * and `discover`, so their summaries begin with its words.
 */
export const topCommands: readonly TopCommand[] = [
  {
    name: 'init',
    summary: 'Add a workflow, a worker and a test to a Next.js or Node.js project.',
    declare: async (command) => (await import('./init/init.ts')).declareInit(command),
    examples: { '': 'mpreg init' },
  },
  {
    name: 'server',
    summary: 'Run a node.',
    declare: async (command, { program }) =>
      (await import('./server.ts')).declareServerCommands(command, program),
    examples: {
      start: 'mpreg server start --port 10000 --resource gpu-0',
      'start-config': 'mpreg server start-config node.toml',
      settings: 'mpreg server settings node.toml',
    },
  },
  {
    name: 'run',
    summary: 'Run your application on every core, behind one port.',
    declare: async (command) => (await import('./processes.ts')).declareRunCommand(command),
    examples: { '': 'mpreg run shop.mts --processes max' },
  },
  {
    name: 'client',
    summary: 'Call functions, publish and subscribe.',
    async declare(command, { words }) {
      ;(await import('./client.ts')).declareClientCommands(command)
      // Scripts run `client call` often, so it skips loading the other subcommands.
      if (words.includes('call')) return
      ;(await import('./discovery/client-discovery.ts')).addClientDiscoveryCommands(command)
      ;(await import('./discovery/client-dns.ts')).addDnsCommands(command)
    },
    examples: {
      call: 'mpreg client call echo \'{"item":"fig"}\'',
      'list-peers': 'mpreg client list-peers --scope global',
      publish: 'mpreg client publish orders.eu \'{"order":1}\'',
      subscribe: "mpreg client subscribe 'orders.#' --backlog 600 --count 1",
      'dns-register':
        'mpreg client dns-register --name feed --namespace market --port 9000 --target 10.0.1.7',
      'dns-list': 'mpreg client dns-list --namespace market',
      'dns-resolve':
        'mpreg client dns-resolve --port 5300 --qname _svc._tcp.feed.market.mpreg --qtype SRV',
      'dns-unregister': 'mpreg client dns-unregister --name feed --namespace market --port 9000',
      'dns-node-encode': 'mpreg client dns-node-encode ws://10.9.8.7:6500',
      'dns-node-decode': 'mpreg client dns-node-decode b32-o5ztulzpgeyc4ojohaxdoorwguyda',
      'namespace-policy export': 'mpreg client namespace-policy export',
      'namespace-policy audit': 'mpreg client namespace-policy audit --limit 10',
    },
  },
  {
    name: 'queue',
    summary: 'Declare queues, send and receive messages, and inspect dead letters.',
    declare: async (command) => (await import('./queue.ts')).declareQueueCommands(command),
    examples: {
      declare: 'mpreg queue declare work --option max_retries=5',
      update: 'mpreg queue update work --option max_size=50000',
      create: 'mpreg queue create reports --force',
      send: 'mpreg queue send work \'{"job":1}\'',
      list: 'mpreg queue list',
      info: 'mpreg queue info work',
      peek: 'mpreg queue peek work --limit 5',
      pause: 'mpreg queue pause work',
      resume: 'mpreg queue resume work',
      merge: 'mpreg queue merge work',
      discard: 'mpreg queue discard work',
      receive: 'mpreg queue receive work --max 10',
      'dead-letters': 'mpreg queue dead-letters work',
      redrive: 'mpreg queue redrive work',
      schedule:
        'mpreg queue schedule work nightly \'0 3 * * *\' \'{"job":"clean up"}\' --time-zone Europe/Berlin',
      unschedule: 'mpreg queue unschedule work nightly',
      submit: 'mpreg queue submit work \'{"job":"report"}\' --id report-7',
      job: 'mpreg queue job work report-7',
      cancel: 'mpreg queue cancel work report-7 --reason "not needed"',
      purge: 'mpreg queue purge work --yes',
      delete: 'mpreg queue delete work',
    },
  },
  {
    name: 'event',
    summary: 'See which workflows an event triggers, and why it has started nothing.',
    declare: async (command) => (await import('./event.ts')).declareEventCommands(command),
    examples: {
      list: 'mpreg event list user.created',
      send: `mpreg event send user.created '{"userId":"ada"}' --dry-run`,
    },
  },
  {
    name: 'job',
    summary: 'Find the jobs of a queue, see why they failed, and retry or cancel them.',
    declare: async (command) => (await import('./job.ts')).declareJobCommands(command),
    examples: {
      list: 'mpreg job list exports --state failed --error timeout --since 2h',
      show: 'mpreg job show exports report-7',
      tail: 'mpreg job tail exports report-7 --no-follow',
      retry: 'mpreg job retry exports --error timeout --dry-run',
      cancel: "mpreg job cancel exports report-7 --reason 'not needed'",
    },
  },
  {
    name: 'workflow',
    summary: 'Start, inspect, control and replay the runs of workflows.',
    declare: async (command) => (await import('./workflow.ts')).declareWorkflowCommands(command),
    examples: {
      start: 'mpreg workflow start document \'{"pages":3}\' --id report-7',
      limits: 'mpreg workflow limits',
      list: 'mpreg workflow list document --state suspended',
      signal: 'mpreg workflow signal document report-7 approval \'{"by":"ada"}\'',
      request: 'mpreg workflow request document report-7 pages',
      show: 'mpreg workflow show document report-7',
      cancel: 'mpreg workflow cancel document report-7 --reason "not needed"',
      retry: 'mpreg workflow retry document report-7',
      fork: 'mpreg workflow fork document report-7 publication --dry-run',
      pause: 'mpreg workflow pause document nightly',
      resume: 'mpreg workflow resume document nightly',
      trigger: 'mpreg workflow trigger document nightly',
      backfill: 'mpreg workflow backfill document nightly --since 12h',
      export: 'mpreg workflow export document report-7',
      replay: 'mpreg workflow replay run.json workflows/worker.ts',
      check: 'mpreg workflow check workflows/worker.ts',
    },
  },
  {
    name: 'cache',
    summary: 'Read, store and remove cached values, and see what is read most.',
    declare: async (command) => (await import('./cache.ts')).declareCacheCommands(command),
    examples: {
      put: 'mpreg cache put session:42 \'{"user":"Ada"}\' --ttl 3600',
      get: 'mpreg cache get session:42',
      keys: 'mpreg cache keys session',
      top: 'mpreg cache top --limit 5',
      stats: 'mpreg cache stats',
      delete: 'mpreg cache delete session:42',
      invalidate: "mpreg cache invalidate 'session:*'",
    },
  },
  {
    name: 'lock',
    summary: 'Run a command while this machine holds a lock of the fabric.',
    declare: async (command) => (await import('./coordination.ts')).declareLockCommand(command),
    examples: { '': 'mpreg lock nightly -- echo "only one machine runs this"' },
  },
  {
    name: 'lead',
    summary:
      'Run a command on one elected machine, and fail over to another if that machine fails.',
    declare: async (command) => (await import('./coordination.ts')).declareLeadCommand(command),
    examples: { '': 'mpreg lead reports -- echo "this machine leads"' },
  },
  {
    name: 'kv',
    summary: 'Read, change and watch settings that all nodes agree on.',
    declare: async (command) => (await import('./coordination.ts')).declareKvCommands(command),
    examples: {
      set: 'mpreg kv set shop/limit 100',
      get: 'mpreg kv get shop/limit',
      list: 'mpreg kv list shop/',
      watch: 'mpreg kv watch shop/ --after 0 --count 1',
      delete: 'mpreg kv delete shop/limit',
    },
  },
  {
    name: 'raft',
    summary: 'Show and repair the Raft group that stores locks and shared settings.',
    declare: async (command) => (await import('./coordination.ts')).declareRaftCommands(command),
    examples: {
      status: 'mpreg raft status',
      'hand-over': 'mpreg raft hand-over',
      replace: 'mpreg raft replace ws://127.0.0.1:10000',
      backup: 'mpreg raft backup settings.json',
      restore: 'mpreg raft restore settings.json --replace',
      recover: 'mpreg raft recover ws://127.0.0.1:10001 ws://127.0.0.1:10002',
    },
  },
  {
    name: 'node',
    summary: 'Drain a node before an upgrade, return it to service, or show its settings.',
    declare: async (command) => (await import('./monitoring/node.ts')).declareNodeCommands(command),
    examples: {
      drain: 'mpreg node drain eu-web-1 --grace 60',
      undrain: 'mpreg node undrain eu-web-1',
      restart: 'mpreg node restart eu-web-1',
      settings: 'mpreg node settings eu-web-1',
      differences: 'mpreg node differences',
      processes: 'mpreg node processes',
      ready: 'mpreg node ready --wait 30',
    },
  },
  {
    name: 'act',
    summary:
      'Run an operator action on a node, a queue or another subject; without arguments, list the actions.',
    declare: async (command) => (await import('./act.ts')).declareActCommand(command),
    examples: {
      '': 'mpreg act queue redrive mails --dry-run',
    },
  },
  {
    name: 'investigate',
    summary: 'Find the cause of a problem, or why some work or one run is slow, failing or stuck.',
    declare: async (command, { withCommand }) =>
      (await import('./work/investigate.ts')).declareInvestigateCommand(command, withCommand),
    examples: { '': 'mpreg investigate' },
  },
  {
    name: 'release',
    summary: 'Check whether a new release of your application does harm.',
    declare: async (command, { withCommand }) =>
      (await import('./work/release.ts')).declareReleaseCommands(command, withCommand),
    examples: { check: 'mpreg release check 1.4.0 --wait 10m' },
  },
  {
    name: 'work',
    summary: 'Show rate, failures, latency and losses of functions, queues and topics.',
    declare: async (command) => (await import('./work/commands.ts')).declareWorkCommands(command),
    examples: {
      list: 'mpreg work list --kind call --last 15m',
      show: 'mpreg work show echo --by version',
      graph: 'mpreg work graph',
      changes: 'mpreg work changes --last 7d',
      open: 'mpreg work open',
      resources: 'mpreg work resources',
    },
  },
  {
    name: 'logs',
    summary: 'Read or follow the logs of all nodes in one stream.',
    declare: async (command) => (await import('./logs/command.ts')).declareLogsCommand(command),
    examples: { '': 'mpreg logs --level warning' },
  },
  {
    name: 'profile',
    summary: "Show which code uses a node's processor time or memory.",
    declare: async (command) => (await import('./work/profile.ts')).declareProfileCommand(command),
    examples: { '': 'mpreg profile --seconds 1' },
  },
  {
    name: 'what',
    summary: "'what happened' shows the problems, changes and moved metrics of a given time.",
    declare: async (command) => (await import('./work/commands.ts')).declareWhatCommand(command),
    examples: { happened: 'mpreg what happened at 03:12' },
  },
  {
    name: 'console',
    summary:
      'Inspect and change a fabric in an interactive console (? and Tab give help), or run a script.',
    declare: async (command) => (await import('./console/command.ts')).declareConsole(command),
    examples: { '': 'mpreg console -c "show health unhealthy; show routes"' },
  },
  {
    name: 'audit',
    summary: 'Show who changed what, and verify that the audit log is unaltered.',
    declare: async (command) => (await import('./audit.ts')).declareAuditCommands(command),
    examples: {
      list: 'mpreg audit list --last 86400',
      tail: 'mpreg audit tail --count 1 --last 3600',
      revert: 'mpreg audit revert 01JFQ5W0M8ZXK3T9V2B7C4D6EH',
      verify: 'mpreg audit verify state',
      prove: 'mpreg audit prove 1 state',
      check: 'mpreg audit check proof.json',
    },
  },
  {
    name: 'token',
    summary: 'Create, list and revoke signed tokens for people and applications.',
    declare: async (command) => (await import('./token.ts')).declareTokenCommands(command),
    examples: {
      key: 'mpreg token key',
      create: 'mpreg token create anna --role operator --days 30',
      list: 'mpreg token list',
      revoke: 'mpreg token revoke 01K5ZP2M8D3V6T0Q4YB7C9XENA',
    },
  },
  {
    name: 'ledger',
    summary: 'Read the ledger of a node or from a file, and verify that it is unaltered.',
    declare: async (command) => (await import('./ledger.ts')).declareLedgerCommands(command),
    examples: { show: 'mpreg ledger show --last 5', verify: 'mpreg ledger verify' },
  },
  {
    name: 'storage',
    summary: 'Inspect, back up and restore what nodes have stored.',
    declare: async (command) => (await import('./storage.ts')).declareStorageCommands(command),
    examples: {
      info: 'mpreg storage info',
      verify: 'mpreg storage verify',
      backup: 'mpreg storage backup monday.sqlite',
      restore: 'mpreg storage restore monday.sqlite --force',
      compact: 'mpreg storage compact',
      repair: 'mpreg storage repair',
      keys: 'mpreg storage keys k1 --from postgres://mpreg@localhost/shop',
      'prepare-copy': 'mpreg storage prepare-copy postgres://mpreg@localhost/staging',
      'raise-tokens': 'mpreg storage raise-tokens postgres://mpreg@localhost/shop',
    },
  },
  {
    name: 'monitor',
    summary:
      'Fabric federation monitoring commands: the health, metrics, alerts, clients and log of a node.',
    declare: async (command) =>
      (await import('./monitoring/monitor.ts')).declareMonitorCommands(command),
    examples: {
      health: 'mpreg monitor health --detail',
      'health-watch': 'mpreg monitor health-watch --interval 1 --count 2',
      metrics: 'mpreg monitor metrics --system rpc',
      'metrics-watch': 'mpreg monitor metrics-watch --system queue --interval 1 --count 2',
      status: 'mpreg monitor status',
      'status-watch': 'mpreg monitor status-watch --interval 1 --count 2',
      alerts: 'mpreg monitor alerts --history',
      acknowledge: 'mpreg monitor acknowledge alpha_error_rate_percent_critical',
      clients: 'mpreg monitor clients --text mailer',
      log: 'mpreg monitor log',
      'log-lines': 'mpreg monitor log-lines --scope fabric --limit 20',
      'route-trace': 'mpreg monitor route-trace --destination gamma',
      topology: 'mpreg monitor topology --format table',
      'topology-analysis': 'mpreg monitor topology-analysis',
      'route-metrics': 'mpreg monitor route-metrics',
      'link-state': 'mpreg monitor link-state',
      'transport-endpoints': 'mpreg monitor transport-endpoints',
      persistence: 'mpreg monitor persistence',
      dns: 'mpreg monitor dns',
      endpoints: 'mpreg monitor endpoints --format table',
      'persistence-watch': 'mpreg monitor persistence-watch --interval 1 --count 2',
      'dns-watch': 'mpreg monitor dns-watch --interval 1 --count 2',
    },
  },
  {
    name: 'dashboard',
    summary: 'Open the dashboard of a node in a browser.',
    declare: async (command) =>
      (await import('./monitoring/dashboard.ts')).declareDashboard(command),
    examples: { '': 'mpreg dashboard --print' },
  },
  {
    name: 'top',
    summary: 'Show all nodes of a fabric on one screen, live.',
    declare: async (command) => (await import('./top/top.ts')).declareTop(command),
    examples: { '': 'mpreg top --once' },
  },
  {
    name: 'doctor',
    summary: 'Find faults in a fabric, and what to do about them. Exit code 0: none; 1: some.',
    declare: async (command, { withCommand }) =>
      (await import('./doctor/doctor.ts')).declareDoctor(command, withCommand),
    examples: { '': 'mpreg doctor --since 60' },
  },
  {
    name: 'explain',
    summary: 'Explain decisions of a node about functions, routes, peers, topics and queues.',
    declare: async (command, context) =>
      (await import('./explain.ts')).declareExplainCommands(command, context),
    examples: {
      function: "mpreg explain function echo --version-constraint '>=1'",
      route: 'mpreg explain route gamma',
      peer: 'mpreg explain peer ws://127.0.0.1:10001',
      topic: 'mpreg explain topic orders.eu',
      queue: 'mpreg explain queue work',
      cache: 'mpreg explain cache session:42',
      service: 'mpreg explain service feed',
      cluster: 'mpreg explain cluster gamma',
      proposal: 'mpreg explain proposal 01KVX8T5Q0S4M2N6B7C9D1E3F5',
      recovery: 'mpreg explain recovery gamma',
      lock: 'mpreg explain lock nightly',
      leader: 'mpreg explain leader coordination',
      request: 'mpreg explain request monthly-report',
      dispatch: 'mpreg explain dispatch 01KVX8T5Q0S4M2N6B7C9D1E3F5',
      block: 'mpreg explain block 0',
    },
  },
  {
    name: 'trace',
    summary: 'Search the kept traces, open one, or follow a new call through the fabric.',
    declare: async (command) => (await import('./trace.ts')).declareTraceCommands(command),
    examples: {
      call: 'mpreg trace call echo 1',
      list: 'mpreg trace list checkout --failed --since 10m',
      show: 'mpreg trace show 01JB8Z5T4M9W6Q2R7X3K0V1N8C',
    },
  },
  {
    name: 'tap',
    summary: 'Watch the requests, calls and jobs of all nodes as they end.',
    declare: async (command) => (await import('./traces/tap.ts')).declareTapCommand(command),
    examples: { '': 'mpreg tap checkout --slower-than 500ms --for 2s' },
  },
  {
    name: 'mcp',
    summary: 'Let a coding agent investigate the fabric, over the Model Context Protocol.',
    declare: async (command, { version }) =>
      (await import('./mcp/command.ts')).declareMcpCommand(command, version),
    examples: { '': 'mpreg mcp --url ws://127.0.0.1:10000' },
  },
  {
    name: 'discovery',
    summary: 'Discovery plane commands: list what nodes announce, and control who may see it.',
    declare: async (command) =>
      (await import('./discovery/discovery.ts')).declareDiscoveryCommands(command),
    examples: {
      status: 'mpreg discovery status',
      lag: 'mpreg discovery lag',
      'cache-stats': 'mpreg discovery cache-stats',
      query: 'mpreg discovery query --entry-type nodes',
      summary: 'mpreg discovery summary --include-ingress',
      'cluster-map': 'mpreg discovery cluster-map --limit 100',
      'access-audit': 'mpreg discovery access-audit --limit 10',
      resync: 'mpreg discovery resync',
      watch: 'mpreg discovery watch --duration 1',
      namespace: 'mpreg discovery namespace shop',
      'policy status': 'mpreg discovery policy status',
      'policy export': 'mpreg discovery policy export',
      'policy audit': 'mpreg discovery policy audit --limit 10',
      'policy validate': 'mpreg discovery policy validate rules.json',
      'policy apply': 'mpreg discovery policy apply rules.json',
    },
  },
  {
    name: 'report',
    summary: 'Reporting commands: show how discovery exports the summaries of namespaces.',
    declare: async (command) =>
      (await import('./monitoring/report.ts')).declareReportCommands(command),
    examples: {
      'namespace-health': 'mpreg report namespace-health --limit 10',
      'export-lag': 'mpreg report export-lag',
    },
  },
  {
    name: 'debug',
    summary: 'Collect diagnostic data, analyse logs, and prove faults.',
    async declare(command, { version, words }) {
      ;(await import('./debug/bundle.ts')).declareDebugCommands(command, version)
      await (await import('./debug/tools.ts')).declareDebugTools(command, words)
    },
    examples: {
      bundle: 'mpreg debug bundle --all --out bundle.tar.gz',
      ...Object.fromEntries(
        debugTools.map(({ example, name }) => [name, `mpreg debug ${name} ${example}`]),
      ),
    },
  },
  {
    name: 'config',
    summary: 'Configuration management commands: write and show federation configurations.',
    declare: async (command) => (await federation()).declareConfigCommands(command),
    examples: {
      template: 'mpreg config template basic federation.json',
      show: 'mpreg config show federation.json --key federation',
    },
  },
  {
    name: 'discover',
    summary: 'Discover available fabric clusters.',
    declare: async (command) => (await federation()).declareDiscover(command),
    examples: { '': 'mpreg discover --config federation.json' },
  },
  {
    name: 'auto-discovery',
    summary: 'Discover clusters through back ends such as DNS and Consul.',
    declare: async (command) => (await federation()).declareAutoDiscoveryCommands(command),
    examples: {
      run: 'mpreg auto-discovery run --config federation.json',
      discover: 'mpreg auto-discovery discover --config federation.json',
      generate: 'mpreg auto-discovery generate discovery.json',
      'generate-config': 'mpreg auto-discovery generate-config discovery.json --force',
    },
  },
  {
    name: 'register',
    summary: 'Add a cluster to the registry, if it answers.',
    declare: async (command) => (await registry()).declareRegister(command),
    examples: {
      '': 'mpreg register alpha "Alpha" eu-west ws://127.0.0.1:10000 ws://127.0.0.1:10000 --no-verify',
    },
  },
  {
    name: 'unregister',
    summary: 'Remove a cluster from the registry.',
    declare: async (command) => (await registry()).declareUnregister(command),
    examples: { '': 'mpreg unregister alpha' },
  },
  {
    name: 'topology',
    summary: 'Show the registered clusters.',
    declare: async (command) => (await registry()).declareTopology(command),
    examples: { '': 'mpreg topology' },
  },
  {
    name: 'health',
    summary: 'Check the server and the monitoring service of each registered cluster.',
    declare: async (command) => (await registry()).declareHealth(command),
    examples: { '': 'mpreg health --timeout 1' },
  },
  {
    name: 'metrics',
    summary: 'Show the metrics of each registered cluster.',
    declare: async (command) => (await registry()).declareMetrics(command),
    examples: { '': 'mpreg metrics --timeout 1' },
  },
  {
    name: 'cleanup',
    summary: 'Remove all clusters from the registry.',
    declare: async (command) => (await registry()).declareCleanup(command),
    examples: { '': 'mpreg cleanup --force' },
  },
  {
    name: 'generate-config',
    summary: 'Write a federation configuration to fill in.',
    declare: async (command) => (await federation()).declareGenerateConfig(command),
    examples: { '': 'mpreg generate-config clusters.json' },
  },
  {
    name: 'validate-config',
    summary: 'Check a federation configuration.',
    declare: async (command) => (await federation()).declareValidateConfig(command),
    examples: { '': 'mpreg validate-config federation.json' },
  },
  {
    name: 'deploy',
    summary: 'Register all clusters of a federation configuration.',
    declare: async (command) => (await federation()).declareDeploy(command),
    examples: { '': 'mpreg deploy federation.json --dry-run' },
  },
  {
    name: 'demo',
    summary: 'Demonstrate each system on temporary nodes.',
    declare: async (command) =>
      (await import('./demos/demo.ts')).declareDemoCommands(command, systemDemos),
    examples: {
      tier1: 'mpreg demo tier1 rpc',
      tier2: 'mpreg demo tier2',
      tier3: 'mpreg demo tier3',
      all: 'mpreg demo all',
    },
  },
  {
    name: 'sim',
    summary: 'Simulate fabrics in virtual time.',
    declare: async (command) => (await import('./sim.ts')).declareSimCommands(command),
    examples: {
      run: 'mpreg sim run scenario.txt',
      explore: 'mpreg sim explore --runs 1 --nodes 3 --storm 5',
      replay: 'mpreg sim replay --seed 1 --nodes 3 --storm 5',
    },
  },
  {
    name: 'completion',
    summary: 'Print a completion script. For bash: source <(mpreg completion bash)',
    declare: async (command, { whole }) =>
      (await import('./completion.ts')).declareCompletion(command, whole),
    examples: { '': 'mpreg completion bash' },
  },
]
