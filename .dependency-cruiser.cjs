/**
 * The import rules: who may see whom. scripts/modules.ts lists the modules, docs/architecture.md
 * explains them.
 *
 * They are read from the sources with swc (`options.parser`); with TypeScript 7 alone
 * dependency-cruiser finds no modules at all and reports no violations.
 * test/tooling/import-rules.system.test.ts guards against that.
 */
'use strict'

const { clientModules, features, modules, pureModules: pure } = require('./scripts/modules.ts')

const oneOf = (names) => `(?:${names.join('|')})`
const within = (names) => `^src/${oneOf(names)}/`
const tests = '\\.(?:long\\.)?test\\.ts$'
const realEnv = '^src/core/base/real-env\\.ts$'
const anyModule = '[^/]+/[^/]+'
const entries = '^src/(?:[^/]+|cli/main)\\.ts$'
const core = (names) => `^(?:node:)?${oneOf(names)}(?:/|$)`

const callsWithoutExecutor = '^src/core/rpc/calls\\.ts$'
const browserFaces = `^src/${anyModule}/browser\\.ts$`
/** The files that other modules may import. */
const faces = [
  `^src/${anyModule}/index\\.ts$`,
  browserFaces,
  // These modules have no index.ts, because each program needs only some of their files.
  within([...clientModules, 'core/platform']),
  // What a system declares is loaded without the system.
  `^src/${anyModule}/(?:default-group/)?system\\.ts$`,
  '^src/node/host/systems/definitions\\.ts$',
  // Every node needs these, but not the rest of their modules.
  '^src/federation/(?:hubs/formulas/index|routing/statistics)\\.ts$',
  '^src/jobs/(?:storage|server)/for-(?:clients|workers)\\.ts$',
  callsWithoutExecutor,
  // A process loads only the database that it uses.
  '^src/node/storage/(?:postgres|sqlite)/storage\\.ts$',
  // The worker that needs only PostgreSQL loads these without the rest of their modules.
  '^src/node/management/evidence/bucket-store\\.ts$',
  '^src/node/management/work/worker-history\\.ts$',
  '^src/node/management/workers/(?:call-record|worker-(?:evidence|judge|source))\\.ts$',
  '^src/observe/recording/(?:dependency-meters|drivers/watch-drivers)\\.ts$',
  // Every command line reads this table.
  '^src/tools/debug/tools\\.ts$',
]

/**
 * Queues and discovery are not among these systems, because the monitoring service has fixed paths
 * and pages for them.
 */
const declared = [
  ...['cache/server', 'coordination/server', 'federation/dns'],
  ...['extras/ledger', 'extras/recovery', 'extras/proposals'],
]

/** A feature imports `core`, `cluster` and the features that it lists, if they come before it. */
function featureRule([name, { imports = {} }], index) {
  const earlier = Object.keys(features).slice(0, index)
  const allowed = ['core', 'cluster', ...Object.keys(imports)].filter((one) =>
    earlier.includes(one),
  )
  return {
    name: `listed-edges-only-from-${name}`,
    comment: `src/${name} may import ${allowed.join(', ') || 'no other feature'}. Move the code, hand it in from src/node, or list the edge with its reason in scripts/modules.ts.`,
    severity: 'error',
    from: { path: `^src/${name}/`, pathNot: tests },
    to: {
      path: '^src/',
      // Integrations and tools also use MPREG as applications do.
      pathNot: [within([name, ...allowed]), ...(allowed.includes('node') ? [entries] : [])],
    },
  }
}

/** Each part of a folder imports only the parts that are listed before it. */
function orderRules(name, folder, parts) {
  return parts.map((part, index) => ({
    name,
    comment:
      'A module or folder imports only those that scripts/modules.ts lists before it. Move the code down, or hand it in from above.',
    severity: 'error',
    from: { path: `^src/${folder}/${part}/`, pathNot: tests },
    to: { path: `^src/${folder}/`, pathNot: `^src/${folder}/${oneOf(parts.slice(0, index + 1))}/` },
  }))
}

function folderRules([module, { folders = {} }]) {
  const names = Object.keys(folders)
  if (names.length === 0) return []
  const known = {
    name: 'known-folders-only',
    comment: 'A new folder needs its place in the order: add it to scripts/modules.ts.',
    severity: 'error',
    from: {},
    to: { path: `^src/${module}/[^/]+/`, pathNot: `^src/${module}/${oneOf(names)}/` },
  }
  return [known, ...orderRules('folders-in-order', module, names)]
}

const throughTheIndex = {
  name: 'only-through-the-index',
  comment:
    "A module's index.ts is its whole public face. Export from there what others need. Only code that is loaded on demand may be imported by its file.",
  severity: 'error',
}

module.exports = {
  forbidden: [
    ...Object.entries(features).map(featureRule),
    ...Object.entries(features).flatMap(([name, feature]) =>
      orderRules('modules-in-order', name, Object.keys(feature.modules)),
    ),
    ...[...modules].flatMap(folderRules),
    {
      ...throughTheIndex,
      // The `wire` and `storage` of a feature extend those of the core, and share their files.
      from: { path: '^src/([^/]+)/([^/]+)/', pathNot: tests },
      to: {
        dynamic: false,
        path: `^src/${anyModule}/`,
        pathNot: ['^src/$1/$2/', '^src/[^/]+/(?=wire/|storage/)$2/', ...faces],
      },
    },
    {
      ...throughTheIndex,
      from: { path: '^src/[^/]+\\.ts$' },
      to: { path: `^src/${anyModule}/`, pathNot: faces },
    },
    {
      name: 'clients-use-browser-faces',
      comment: 'Client code imports other client code, core/base, and the browser.ts of a module.',
      severity: 'error',
      from: { path: [within(clientModules), '^src/(?:client|lite)\\.ts$'], pathNot: tests },
      to: { path: '^src/', pathNot: [within([...clientModules, 'core/base']), browserFaces] },
    },
    {
      name: 'jobs-need-no-fabric',
      comment:
        'The job service, the engines and the workflow engine also run without a node. Add a method to QueueAccess, and override it in FabricAccess.',
      severity: 'error',
      from: {
        path: [
          '^src/jobs/(?:storage|workflows|api|database-client)/',
          '^src/jobs/server/(?:front|engines|registry|output|jobs|limits|service)/',
          '^src/jobs/server/for-',
          '^src/node/worker/',
        ],
        pathNot: tests,
      },
      to: {
        path: [
          within(['core/(?:rpc|transport)', 'cluster', 'node/host']),
          '^src/jobs/server/(?:remote/|serving/|functions/|index)',
        ],
        pathNot: callsWithoutExecutor,
      },
    },
    {
      name: 'http-api-by-its-views',
      comment:
        'The monitoring service defines views of what it shows, and src/node implements them.',
      severity: 'error',
      from: { path: '^src/observe/http-api/', pathNot: tests },
      to: {
        path: '^src/',
        pathNot: within([
          'observe/http-api',
          'core/(?:base|wire|transport|telemetry)',
          'jobs/wire',
        ]),
      },
    },
    {
      name: 'systems-by-their-definition',
      comment:
        'The node knows these systems by what they declare. If that does not say enough, extend the contract in src/cluster/contract/.',
      severity: 'error',
      from: {
        path: '^src/',
        pathNot: [
          within([...declared, 'tools/cli']),
          '^src/node/host/systems/definitions\\.ts$',
          '^src/(?:index|ledger)\\.ts$',
          tests,
        ],
      },
      to: { path: within(declared) },
    },
    {
      name: 'known-modules-only',
      comment:
        'A new module needs its place in the order: add it to scripts/modules.ts, and run scripts/gen-docs.ts.',
      severity: 'error',
      from: {},
      to: { path: '^src/', pathNot: [within([...modules.keys()]), entries] },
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
      // These programs run among packages that their tests install.
      from: { pathNot: '^test/observe/(?:edges|open-telemetry)/[\\w-]+\\.mjs$' },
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
          '^src/core/files/',
        ],
      },
    },
    {
      name: 'client-runs-in-a-browser',
      comment: 'Whatever the client reaches, at any distance, must exist in a browser too.',
      severity: 'error',
      from: { path: [within(clientModules), '^src/(?:client|lite)\\.ts$'], pathNot: tests },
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
