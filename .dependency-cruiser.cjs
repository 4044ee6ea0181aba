/**
 * The import rules: who may see whom. scripts/modules.ts lists the modules, docs/architecture.md
 * explains them.
 *
 * They are read from the sources with swc (`options.parser`); with TypeScript 7 alone
 * dependency-cruiser finds no modules at all and reports no violations.
 * test/tooling/import-rules.system.test.ts guards against that.
 */
'use strict'

const { layers, pureModules: pure, sees } = require('./scripts/modules.ts')

const oneOf = (names) => `(?:${names.join('|')})`
const tests = '\\.(?:long\\.)?test\\.ts$'
const realEnv = '^src/base/real-env\\.ts$'
/** A module is a folder of src/, of src/systems/ or of src/extras/. */
const anyModule = '(?:systems/|extras/)?[^/]+'
const core = (names) => `^(?:node:)?${oneOf(names)}(?:/|$)`

/**
 * Each is loaded by itself, and the version check before anything else, so there is no index.ts.
 */
const platformFiles = '^src/platform/'
const forNodes = '^src/client/for-nodes\\.ts$'
const forReplay = '^src/client/for-replay\\.ts$'
const legacyQueues = '^src/systems/queue/serving/legacy-api\\.ts$'
const forClients = '^src/(?:storage|systems/queue)/for-clients\\.ts$'
/** Single files of a module that certain others may import beside its index.ts. */
const nodeEntries = [
  // Its program sends and consumes with the code of clients.
  forNodes,
  platformFiles,
  // The rule `older-queue-api-for-applications-only` narrows this to one file.
  legacyQueues,
  // What systems declare is loaded without them.
  `^src/${anyModule}/system\\.ts$`,
  '^src/systems/coordination/default-group/system\\.ts$',
  '^src/host/systems/definitions\\.ts$',
]
const extraEntries = {
  client: ['^src/transport/browser\\.ts$', '^src/wire/browser\\.ts$'],
  'database-client': [platformFiles, forClients],
  host: nodeEntries,
  diagnosis: nodeEntries,
  management: nodeEntries,
  node: nodeEntries,
  react: [forNodes],
  testing: [forNodes],
  'extras/debug': ['^src/client-node\\.ts$'],
  cli: ['^src/client-node\\.ts$', '^src/host/systems/definitions\\.ts$'],
}
// `src/extras/debug/tools.ts` is a table that every command line reads.
const lightEntries = [...nodeEntries, forClients, forReplay, '^src/extras/debug/tools\\.ts$']

/**
 * Queues and discovery are no such systems: the monitoring service has fixed paths and pages for
 * them.
 */
const declared = ['cache', 'dns', 'coordination', 'ledger', 'recovery', 'proposals']

/**
 * A folder of a module imports only the folders that are listed before it, so there are no cycles.
 */
function folderRules({ folders = {}, modules: [module] }) {
  const names = Object.keys(folders)
  if (names.length === 0) return []
  const known = {
    name: 'known-folders-only',
    comment: 'A new folder needs its place in the order: add it to scripts/modules.ts.',
    severity: 'error',
    from: {},
    to: { path: `^src/${module}/[^/]+/`, pathNot: `^src/${module}/${oneOf(names)}/` },
  }
  const downward = names.map((folder, index) => ({
    name: 'folders-in-order',
    comment:
      'A folder imports only those that scripts/modules.ts lists before it. Move the code down, or hand it in from above.',
    severity: 'error',
    from: { path: `^src/${module}/${folder}/`, pathNot: tests },
    to: { path: `^src/${module}/`, pathNot: `^src/${module}/${oneOf(names.slice(0, index + 1))}/` },
  }))
  return [known, ...downward]
}

module.exports = {
  forbidden: [
    ...Object.entries(sees).map(([module, allowed]) => ({
      name: `downward-only-from-${module.replace(/^(?:systems|extras)\//, '')}`,
      comment: `src/${module} may import ${allowed.length ? allowed.join(', ') : 'no other module'}. Move the code down, or hand it in from above.`,
      severity: 'error',
      from: { path: `^src/${module}/`, pathNot: tests },
      to: {
        path: '^src/',
        pathNot: [`^src/${oneOf([module, ...allowed])}/`, ...(extraEntries[module] ?? [])],
      },
    })),
    ...layers.flatMap(folderRules),
    {
      name: 'only-through-the-index',
      comment:
        "A module's index.ts is its whole public face. Export from there what others need. Only code that is loaded on demand may be imported by its file.",
      severity: 'error',
      from: { path: `^src/(${anyModule})/`, pathNot: '^src/client/' },
      to: {
        dynamic: false,
        path: `^src/${anyModule}/`,
        pathNot: ['^src/$1/', `^src/${anyModule}/index\\.ts$`, ...lightEntries],
      },
    },
    {
      name: 'only-through-the-index-client',
      comment:
        "A client uses a module's index.ts, and of transport and wire the faces that also run in a browser.",
      severity: 'error',
      from: { path: '^src/client/' },
      to: {
        path: `^src/${anyModule}/`,
        pathNot: ['^src/client/', `^src/${anyModule}/index\\.ts$`, ...extraEntries.client],
      },
    },
    {
      name: 'only-through-the-index-entries',
      comment: 'The package entries compose modules by their index.ts.',
      severity: 'error',
      from: { path: '^src/[^/]+\\.ts$' },
      to: {
        path: `^src/${anyModule}/`,
        pathNot: [`^src/${anyModule}/index\\.ts$`, ...extraEntries.client, forNodes, platformFiles],
      },
    },
    {
      name: 'systems-by-their-definition',
      comment:
        'The node knows these systems by what they declare. If that does not say enough, extend the contract in src/systems/contract/.',
      severity: 'error',
      from: {
        path: '^src/',
        pathNot: [
          `^src/(?:systems|extras)/${oneOf(declared)}/`,
          '^src/host/systems/definitions\\.ts$',
          '^src/(?:index|ledger)\\.ts$',
          '^src/cli/',
          tests,
        ],
      },
      to: { path: `^src/(?:systems|extras)/${oneOf(declared)}/` },
    },
    {
      name: 'older-queue-api-for-applications-only',
      comment:
        'These forms exist only for applications, as node.queues. Use QueueRegistry and Queue.enqueue.',
      severity: 'error',
      from: { path: '^src/', pathNot: ['^src/host/systems/node-queues\\.ts$', tests] },
      to: { path: legacyQueues },
    },
    {
      name: 'known-modules-only',
      comment:
        'A new module needs its place in the order: add it to scripts/modules.ts, and run scripts/gen-docs.ts.',
      severity: 'error',
      from: {},
      to: { path: `^src/${anyModule}/`, pathNot: `^src/${oneOf(Object.keys(sees))}/` },
    },
    {
      name: 'no-cycles',
      comment: 'Two files that need each other are one concept, or lack a third below them.',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    {
      name: 'src-stands-alone',
      comment: 'Nothing that ships may need tests, benchmarks or scripts.',
      severity: 'error',
      from: { path: '^src/', pathNot: tests },
      to: { path: '^(?:test|bench|scripts|ui)/' },
    },
    {
      name: 'unit-tests-stand-alone',
      comment: 'Of the code outside src/, unit tests may need what test/support holds for them.',
      severity: 'error',
      from: { path: `^src/.*${tests}` },
      to: { path: '^(?:test|bench|scripts|ui)/', pathNot: '^test/support/' },
    },
    {
      name: 'no-unresolved',
      comment: 'The import leads nowhere.',
      severity: 'error',
      from: {},
      to: { couldNotResolve: true },
    },
    {
      name: 'no-dev-dependencies-in-src',
      comment:
        'Code that ships must not need a devDependency, except for its types and the libraries that scripts/join-modules.ts bundles.',
      severity: 'error',
      from: { path: '^src/', pathNot: tests },
      to: {
        dependencyTypes: ['npm-dev', 'npm-no-pkg'],
        dependencyTypesNot: ['type-only', 'npm-peer'],
        pathNot: [
          '(?:^|/)node_modules/@types/',
          '(?:^|/)node_modules/(?:@noble/hashes|@opentelemetry/otlp-[a-z-]+|commander|smol-toml)/',
          '(?:^|/)node_modules/(?:@modelcontextprotocol/server|zod)/',
        ],
      },
    },
    {
      name: 'pure-modules-touch-no-world',
      comment:
        'Sockets, files, processes and timers are handed in through Env, or the simulator cannot replay this code.',
      severity: 'error',
      from: { path: `^src/${oneOf(pure)}/`, pathNot: [tests, realEnv] },
      to: {
        dependencyTypesNot: ['type-only'],
        path: [
          core([
            'fs',
            'net',
            'tls',
            'http',
            'https',
            'http2',
            'dgram',
            'dns',
            'timers',
            'child_process',
            'worker_threads',
            'cluster',
            'sqlite',
            'readline',
          ]),
          '^node_modules/(?:ws|fastify|pg|pino)/',
        ],
      },
    },
    {
      name: 'client-runs-in-a-browser',
      comment: 'Whatever the client reaches, at any distance, must exist in a browser too.',
      severity: 'error',
      from: { path: '^src/client/', pathNot: tests },
      to: {
        reachable: true,
        path: [
          '^node_modules/(?:ws|typebox|fastify|pg|pino)/',
          core([
            'fs',
            'net',
            'tls',
            'http',
            'https',
            'http2',
            'dgram',
            'dns',
            'child_process',
            'worker_threads',
            'sqlite',
          ]),
        ],
      },
    },
  ],
  options: {
    parser: 'swc',
    skipAnalysisNotInRules: true,
    tsPreCompilationDeps: true,
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '(?:^|/)dist/' },
    builtInModules: { add: ['node:sqlite', 'node:test', 'node:sea'] },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
      extensions: ['.ts', '.mjs', '.cjs', '.js', '.json', '.d.ts'],
    },
    progress: { type: 'none' },
  },
}
