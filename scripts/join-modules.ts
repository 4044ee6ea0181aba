/**
 * Bundles the modules in dist/ into a few files. A node needs six hundred modules, and each one
 * costs 25 KB of memory and some startup time, regardless of its content.
 *
 * The files are CommonJS, and each entry point also has an ES module that re-exports it. An
 * application therefore gets one copy of the code, whether it uses `import`, `require` or both, and
 * also under loaders such as tsx and Jest, which treat the two formats differently. Browsers get
 * their own copy of the client as ES modules, from which bundlers can drop unused code.
 *
 * The package's exported entry points, its command, the entry files of threads and processes, and
 * all type declarations keep their paths.
 */
import { cpSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { type OutputChunk, type Plugin, type RolldownOutput, rolldown } from 'rolldown'
import { asCommonJs, commonJsName, importingCommonJs, refuseImportCycles } from './as-commonjs.ts'
import { root } from './bootstrap.mjs'
import { embedDashboard, embedJose, embedThreads, hasEmbeddedThread } from './embedded-files.ts'
import { inAscii } from './in-ascii.ts'
import { loadGroups } from './load-groups.ts'
import { markLoadedNow } from './loaded-now.ts'
import { withOneCopyInNext } from './one-copy-in-next.ts'

/** The prefix of a placeholder for the path that a module had before it was bundled. */
const PATH_PLACEHOLDER = 'place-of:'
const PATH_PLACEHOLDERS = new RegExp(`globalThis\\["${PATH_PLACEHOLDER}([^"]+)"\\]`, 'g')
/**
 * Matches the expression with which a module refers to the entry file of a thread or process: `.ts`
 * in a checkout and `.js` in the package.
 */
const STARTED_FILES = /\.endsWith\('\.ts'\) \? '[^']+' : '\.\/([^']+)\.js'/g

/**
 * The module that ends the process if Node.js is too old. It exports nothing and must run before
 * all other modules.
 */
const VERSION_CHECK = 'core/platform/node-version.js'
const FOR_BROWSERS: readonly string[] = ['client', 'lite', 'react', 'ai-client']
const COMMAND = 'cli/main'
/**
 * This entry point is a real ES module for `import`, because it must get the same copy of NestJS as
 * the application.
 */
const NESTJS = 'nestjs'
/**
 * This entry point awaits its node, which only an ES module can do. It has no version check, which
 * would end the application's process.
 */
const REGISTER = 'register'
const BEFORE_VERSION_CHECK = /[\\/]preload[\\/](?:preload|say)\.js$/

/**
 * The libraries whose used parts are bundled into the package, each with the name of its licence
 * file. Unbundled, they would add 730 modules to a node's startup, and 30 MB to an installation.
 * Libraries that read what other hosts send remain dependencies, so that users can update them. The
 * OpenTelemetry exporter reads only the answers of the user's own collector, and the SDK of the
 * Model Context Protocol only the requests of the program that started it. TypeBox is also a
 * dependency, because the published types refer to it.
 */
const INCLUDED: Readonly<Record<string, string>> = {
  '@modelcontextprotocol/core': 'LICENSE',
  '@modelcontextprotocol/server': 'LICENSE',
  '@noble/hashes': 'LICENSE',
  '@opentelemetry/core': 'LICENSE',
  '@opentelemetry/otlp-exporter-base': 'LICENSE',
  '@opentelemetry/otlp-transformer': 'LICENSE',
  commander: 'LICENSE',
  'smol-toml': 'LICENSE',
  typebox: 'license',
  zod: 'LICENSE',
}

const OPEN_TELEMETRY_API = '@opentelemetry/api'

const OUTPUT = {
  format: 'esm',
  comments: false,
  entryFileNames: '[name].js',
  chunkFileNames: 'parts/[name]-[hash].js',
} as const

export async function joinModules(dist: string): Promise<void> {
  const modules = globSync('**/*.js', { cwd: dist, exclude: ['ui/**'] })
  const check = asCommonJs(readFileSync(path.join(dist, VERSION_CHECK), 'utf8'), VERSION_CHECK)
  const files = new Map([[commonJsName(VERSION_CHECK), check]])
  for (const chunk of await bundleForServers(dist, modules))
    for (const [name, code] of filesOf(chunk)) files.set(name, code)
  for (const { code, fileName } of await bundleForBrowsers(dist)) files.set(fileName, code)
  for (const name of [...modules, 'ui']) rmSync(path.join(dist, name), { recursive: true })
  for (const [name, code] of files) {
    mkdirSync(path.dirname(path.join(dist, name)), { recursive: true })
    writeFileSync(path.join(dist, name), inAscii(code))
  }
  copyLicences(dist)
}

async function bundleForServers(dist: string, modules: readonly string[]): Promise<OutputChunk[]> {
  const bundle = await rolldown({
    input: inputOf(dist, entriesOf(dist, modules)),
    platform: 'node',
    // Unused parts can be dropped only from the ES modules of a library.
    resolve: {
      conditionNames: ['module', 'import', 'node', 'default'],
      mainFields: ['module', 'main'],
    },
    // Grouping requires this option. It adds no exports to any entry point, because the code that
    // entry points share is in the groups.
    preserveEntrySignatures: 'allow-extension',
    // A static import of code that should load on demand would slow down every start.
    onLog: (level, log, report) =>
      report(log.code === 'INEFFECTIVE_DYNAMIC_IMPORT' ? 'error' : level, log),
    external: isExternal,
    plugins: [
      embedThreads(dist, isExternal),
      embedDashboard(dist),
      embedJose(),
      omitSchemaValidator(),
      markLoadedNow(),
      keepModulePaths(dist),
    ],
  })
  const groups = loadGroups(dist, chunksOf(await bundle.generate()))
  const chunks = chunksOf(
    await bundle.generate({
      ...OUTPUT,
      codeSplitting: {
        includeDependenciesRecursively: false,
        groups: [{ debugName: 'programs', name: (id) => groups.get(id) ?? null }],
      },
    }),
  )
  refuseImportCycles(chunks)
  return chunks
}

async function bundleForBrowsers(dist: string): Promise<OutputChunk[]> {
  const bundle = await rolldown({
    input: inputOf(dist, FOR_BROWSERS),
    platform: 'browser',
    external: isExternal,
  })
  return chunksOf(await bundle.generate(OUTPUT))
}

function inputOf(dist: string, entries: readonly string[]): Record<string, string> {
  return Object.fromEntries(entries.map((name) => [name, path.join(dist, `${name}.js`)]))
}

function chunksOf({ output }: RolldownOutput): OutputChunk[] {
  return output.filter((file) => file.type === 'chunk')
}

/** Returns the name and the code of each file that a chunk becomes in the package. */
function filesOf(chunk: OutputChunk): [string, string][] {
  const { code, exports, fileName, isEntry, moduleIds, name } = chunk
  function commonJs(text: string): [string, string] {
    const plain = asCommonJs(text, fileName, { mayAwait: name === COMMAND })
    // The preload must let an application run on a Node.js that lacks `getBuiltinModule`.
    const converted = moduleIds.some((id) => BEFORE_VERSION_CHECK.test(id))
      ? plain.replaceAll('globalThis.process.getBuiltinModule(', 'require(')
      : plain
    // Each bundle of Next.js has its own React, which the hooks must use.
    const isShared = !isEntry || (name !== COMMAND && !FOR_BROWSERS.includes(name))
    return [commonJsName(fileName), isShared ? withOneCopyInNext(converted) : converted]
  }
  if (isEntry && name === COMMAND) return [commonJs(code), [fileName, 'import "./main.cjs";\n']]
  if (isEntry && name === REGISTER)
    return [commonJs(code.replace(/^await /m, '')), [fileName, importingCommonJs(code)]]
  if (!isEntry || FOR_BROWSERS.includes(name)) return [commonJs(code)]
  if (!exportedEntries().includes(name)) return [[fileName, importingCommonJs(code)]]
  const check = path.posix.relative(path.posix.dirname(name), VERSION_CHECK)
  const checked = `import "./${check}";\n${code}`
  const wrapper = `import entry from "./${commonJsName(path.posix.basename(fileName))}";
export const { ${exports.join(', ')} } = entry;
`
  return [commonJs(checked), [fileName, name === NESTJS ? importingCommonJs(checked) : wrapper]]
}

function isExternal(id: string, importer?: string): boolean {
  // Not every package manager installs this peer dependency, and `mpreg mcp` traces nothing.
  if (id === OPEN_TELEMETRY_API && importer?.includes('@modelcontextprotocol')) return false
  // A name with `#` is private to the bundled library that imports it.
  if (id.startsWith('.') || id.startsWith('#') || path.isAbsolute(id))
    return path.basename(id) === path.basename(VERSION_CHECK)
  return !Object.keys(INCLUDED).some((name) => id === name || id.startsWith(`${name}/`))
}

function copyLicences(dist: string): void {
  // The files of the SDK of the Model Context Protocol contain a copy of content-type.
  const copied = {
    ...INCLUDED,
    [OPEN_TELEMETRY_API]: 'LICENSE',
    'content-type': 'LICENSE',
    jose: 'LICENSE.md',
  }
  for (const [name, licence] of Object.entries(copied)) {
    const copy = path.join(dist, 'vendor', `${name.replace('/', '-')}.LICENSE`)
    cpSync(path.join(root, 'node_modules', name, licence), copy)
  }
}

function exportedEntries(): string[] {
  const { exports } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8')) as {
    exports: object
  }
  const found = JSON.stringify(exports).matchAll(/"\.\/dist\/([^"]+)\.js"/g)
  return [...new Set(Array.from(found, ([, name]) => name as string))]
}

function entriesOf(dist: string, modules: readonly string[]): string[] {
  const entries = new Set([COMMAND, ...exportedEntries()])
  for (const module of modules) {
    if (hasEmbeddedThread(dist, path.join(dist, module))) continue
    const text = readFileSync(path.join(dist, module), 'utf8')
    for (const [, name] of text.matchAll(STARTED_FILES))
      entries.add(path.posix.join(path.posix.dirname(module), name as string))
  }
  return [...entries]
}

/**
 * Returns a plugin that leaves Ajv out of the SDK of the Model Context Protocol. The SDK needs it
 * only for schemas that are given as JSON, and the tools of `mpreg mcp` declare theirs with Zod.
 */
function omitSchemaValidator(): Plugin {
  const shims = '@modelcontextprotocol/server/_shims'
  return {
    name: 'omit-schema-validator',
    resolveId: (id) => (id === shims ? id : undefined),
    load: (id) =>
      id === shims
        ? 'export const process = globalThis.process; export class DefaultJsonSchemaValidator {}'
        : undefined,
  }
}

/**
 * Returns a plugin that preserves each module's original `import.meta.url`. Some modules locate
 * files in the package relative to their own path. The URL is undefined in an application's bundle
 * that has no `__dirname`.
 */
function keepModulePaths(dist: string): Plugin {
  return {
    name: 'keep-places',
    transform(code, id) {
      if (!id.startsWith(dist) || !code.includes('import.meta.url')) return undefined
      const place = path.relative(dist, id).split(path.sep).join('/')
      return code.replaceAll('import.meta.url', `globalThis["${PATH_PLACEHOLDER}${place}"]`)
    },
    renderChunk(code, { fileName, isEntry, name }) {
      const isModule = isEntry && name !== COMMAND && !exportedEntries().includes(name)
      return code.replace(PATH_PLACEHOLDERS, (_, place: string) => {
        const relative = path.posix.relative(path.posix.dirname(fileName), place)
        if (isModule) return `new URL("./${relative}", import.meta.url).href`
        const url = `globalThis.process.getBuiltinModule("node:url").pathToFileURL(__dirname + "/${relative}").href`
        return `(typeof __dirname === "string" ? ${url} : undefined)`
      })
    },
  }
}
