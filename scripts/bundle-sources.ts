/**
 * Bundles the sources and the packages they use into a few files, for the processes that tests
 * spawn. Loading a thousand separate modules would cost each process more time than starting the
 * node itself.
 *
 * `npm test` creates the bundle, and vitest.config.ts passes its folder to the processes (see
 * `load-sources.mjs`). The folder is named after a hash of the sources, so a test never runs
 * outdated code.
 */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import type { PluginContext } from 'rolldown'
import { compileCache, root, typeboxFile } from './bootstrap.mjs'
import { inAscii } from './in-ascii.ts'
import { MONITORING_MODULES, NODE_MODULES } from './load-groups.ts'
import { loadingFromBundle } from './loaded-now.ts'

const CACHE = path.join(root, 'node_modules', '.cache')
const PREFIX = 'sources-'
/**
 * How long old bundles are kept. A test run in progress may still be using a bundle from before the
 * last change.
 */
const RETENTION_MS = 24 * 60 * 60_000

/**
 * The entry files of each group of modules that are loaded together. A group consists of these
 * files and everything they import. All other modules get their own output files.
 */
const LOADED_TOGETHER: Readonly<Record<string, readonly string[]>> = {
  thread: ['src/node/storage/sqlite/worker.ts'],
  client: ['src/client-node.ts'],
  command: ['src/cli/main.ts'],
  node: [
    'node/app/index',
    'observe/http-api/monitor-app',
    ...MONITORING_MODULES,
    ...NODE_MODULES,
  ].map((name) => `src/${name}.ts`),
  http: ['node_modules/fastify/fastify.js'],
}

/**
 * The timeout for warming the compile cache. If warming does not finish, the only effect is that
 * the first processes start more slowly.
 */
const COMPILE_TIMEOUT_MS = 60_000

const FIRST_START = `
import { connect } from './src/client-node.js'
import { createNode } from './src/node/app/index.js'
const node = await createNode({ port: 0, monitoringPort: 0, logLevel: 'ERROR' })
await node.start()
const client = await connect({ url: node.url })
await client.call('list_peers')
await fetch(node.monitoringUrl + '/health')
await client.close()
await node.stop()
`

/**
 * Packages that are left out of the bundle and loaded from their own folders, because they start
 * threads, are shared with applications, or are rarely used.
 */
const EXTERNAL_PACKAGES = [
  /^@(?:nestjs|next|opentelemetry)\//,
  /^(?:ai|nodemailer|pg|piscina|rolldown|vite|vitest)(?:\/|$)/,
]

/**
 * Returns the folder for the bundle of the current sources. The folder exists only if that bundle
 * has been built.
 */
export function sourcesFolder(): string {
  const hash = createHash('sha256').update(root)
  const files = [
    'package-lock.json',
    'scripts/bundle-sources.ts',
    'scripts/load-groups.ts',
    'scripts/loaded-now.ts',
    ...sourceFiles(),
  ]
  for (const file of files) hash.update(`\0${file}\0`).update(readFileSync(path.join(root, file)))
  return path.join(CACHE, `${PREFIX}${hash.digest('hex').slice(0, 16)}`)
}

export async function bundleSources(): Promise<void> {
  const folder = sourcesFolder()
  if (existsSync(folder)) {
    const now = new Date()
    utimesSync(folder, now, now)
    return
  }
  removeOld()
  const unfinished = `${folder}.${process.pid}`
  try {
    await writeBundle(unfinished)
    // A concurrent run may have finished the same bundle first.
    if (existsSync(folder)) return
    renameSync(unfinished, folder)
    compile(folder)
  } finally {
    rmSync(unfinished, { recursive: true, force: true })
  }
}

function sourceFiles(): string[] {
  return globSync('src/**/*.ts', { cwd: root, exclude: ['**/*.test.ts'] }).sort()
}

async function writeBundle(folder: string): Promise<void> {
  const { rolldown } = await import('rolldown')
  const bundle = await rolldown({
    input: Object.fromEntries(
      sourceFiles().map((file) => [file.slice(0, -'.ts'.length), path.join(root, file)]),
    ),
    platform: 'node',
    // Every module must remain importable on its own, with all of its exports.
    treeshake: false,
    preserveEntrySignatures: 'allow-extension',
    external: EXTERNAL_PACKAGES,
    resolve: existsSync(typeboxFile)
      ? { alias: { 'typebox/compile': typeboxFile, typebox: typeboxFile } }
      : {},
    logLevel: 'silent',
    plugins: [
      {
        name: 'places-of-the-sources',
        transform: (code, id) =>
          id.startsWith(path.join(root, 'src')) && code.includes('import.meta.url')
            ? loadingFromBundle(code).replaceAll(
                'import.meta.url',
                JSON.stringify(pathToFileURL(id).href),
              )
            : undefined,
      },
    ],
  })
  let together: ReadonlyMap<string, string> | undefined
  const { output } = await bundle.write({
    dir: folder,
    format: 'esm',
    comments: false,
    keepNames: true,
    // Run each module when it is imported, not when the file that contains it is loaded.
    strictExecutionOrder: true,
    entryFileNames: '[name].js',
    chunkFileNames: 'parts/[name]-[hash].js',
    codeSplitting: {
      includeDependenciesRecursively: false,
      groups: [
        {
          test: /./,
          name(id, context) {
            together ??= loadedTogether((module) => context.getModuleInfo(module))
            return together.get(id) ?? null
          },
        },
      ],
    },
  })
  for (const { fileName } of output) {
    const file = path.join(folder, fileName)
    writeFileSync(file, inAscii(readFileSync(file, 'utf8')))
  }
  writeFileSync(path.join(folder, 'package.json'), '{ "type": "module" }')
}

function loadedTogether(
  infoOf: (id: string) => ReturnType<PluginContext['getModuleInfo']>,
): ReadonlyMap<string, string> {
  const together = new Map<string, string>()
  for (const [name, files] of Object.entries(LOADED_TOGETHER)) {
    const todo = files.map((file) => path.join(root, file))
    for (let id = todo.pop(); id !== undefined; id = todo.pop()) {
      const info = infoOf(id)
      if (info === null || together.has(id)) continue
      together.set(id, `${name}-${moduleOf(id)}`)
      todo.push(...info.importedIds)
    }
  }
  return together
}

/**
 * Returns the project module (a folder of a feature) that a file belongs to. Each project module
 * gets its own output file, because V8 searches a file's exports linearly whenever it compiles a
 * function, and a whole node has three thousand exports.
 */
function moduleOf(id: string): string {
  const [top, ...folders] = path.relative(root, path.dirname(id)).split(path.sep)
  return top === 'src' ? folders.slice(0, 2).join('-') : 'packages'
}

/**
 * Starts a node once to warm the compile cache, so that the first test processes do not all compile
 * the same files.
 */
function compile(folder: string): void {
  const program = path.join(folder, 'first-start.js')
  writeFileSync(program, FIRST_START)
  const env = { ...process.env, NODE_COMPILE_CACHE: compileCache }
  spawnSync(process.execPath, [program], { env, stdio: 'ignore', timeout: COMPILE_TIMEOUT_MS })
}

function removeOld(): void {
  mkdirSync(CACHE, { recursive: true })
  for (const name of globSync([`${PREFIX}*`, 'compile/*/*'], { cwd: CACHE })) {
    const file = path.join(CACHE, name)
    if (Date.now() - statSync(file).mtimeMs > RETENTION_MS)
      rmSync(file, { recursive: true, force: true })
  }
}
