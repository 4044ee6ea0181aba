/**
 * Bundles the modules in dist/ into a few files. A node needs six hundred modules, and each one
 * costs 25 KB of memory and some startup time, regardless of its content.
 *
 * The package's exported entry points, its command, the entry files of threads and processes, and
 * all type declarations keep their paths.
 */
import { cpSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { type Plugin, rolldown } from 'rolldown'
import { root } from './bootstrap.mjs'
import { withoutBuiltInImports } from './built-in-modules.ts'
import { inAscii } from './in-ascii.ts'
import { loadGroups } from './load-groups.ts'

/** The prefix of a placeholder for the path that a module had before it was bundled. */
const PATH_PLACEHOLDER = 'place-of:'
const PATH_PLACEHOLDERS = new RegExp(`(["'\`])${PATH_PLACEHOLDER}([^"'\`]+)\\1`, 'g')
/**
 * Matches the expression with which a module refers to the entry file of a thread or process: `.ts`
 * in a checkout and `.js` in the package.
 */
const STARTED_FILES = /\.endsWith\('\.ts'\) \? '[^']+' : '\.\/([^']+)\.js'/g

/**
 * The module that ends the process if Node.js is too old. It exports nothing and must run before
 * all other modules.
 */
const VERSION_CHECK = 'platform/node-version.js'
const FOR_BROWSERS: readonly string[] = ['client/index', 'client/lite', 'react']

/**
 * The libraries whose used parts are bundled into the package, each with the name of its licence
 * file. Unbundled, they would add 730 modules to a node's startup, and 30 MB to an installation.
 * Libraries that read what other hosts send remain dependencies, so that users can update them. The
 * OpenTelemetry exporter reads only the answers of the user's own collector. TypeBox is also a
 * dependency, because the published types refer to it.
 */
const INCLUDED: Readonly<Record<string, string>> = {
  '@noble/hashes': 'LICENSE',
  '@opentelemetry/core': 'LICENSE',
  '@opentelemetry/otlp-exporter-base': 'LICENSE',
  '@opentelemetry/otlp-transformer': 'LICENSE',
  commander: 'LICENSE',
  'smol-toml': 'LICENSE',
  typebox: 'license',
}

export async function joinModules(dist: string): Promise<void> {
  const modules = globSync('**/*.js', { cwd: dist, exclude: ['ui/**'] })
  // The temporary folder is inside dist/, which every build removes first, so the leftovers of a
  // failed build are never published.
  const joined = path.join(dist, '.joined')
  const entries = entriesOf(dist, modules)
  const beginWithCheck = exportedEntries().filter((name) => !FOR_BROWSERS.includes(name))
  const bundle = await rolldown({
    input: Object.fromEntries(entries.map((name) => [name, path.join(dist, `${name}.js`)])),
    platform: 'node',
    // Unused parts can be dropped only from the ES modules of a library.
    resolve: {
      conditionNames: ['module', 'import', 'node', 'default'],
      mainFields: ['module', 'main'],
    },
    // Grouping requires this option. It adds no exports to any entry point, because the code that
    // entry points share is in the groups.
    preserveEntrySignatures: 'allow-extension',
    external: isExternal,
    plugins: [keepModulePaths(dist)],
  })
  const { output } = await bundle.generate()
  const groups = loadGroups(
    dist,
    output.filter((file) => file.type === 'chunk'),
  )
  await bundle.write({
    dir: joined,
    format: 'esm',
    comments: false,
    entryFileNames: '[name].js',
    chunkFileNames: 'parts/[name]-[hash].js',
    codeSplitting: {
      includeDependenciesRecursively: false,
      groups: [{ debugName: 'programs', name: (id) => groups.get(id) ?? null }],
    },
  })
  for (const name of globSync('**/*.js', { cwd: joined })) {
    const file = path.join(joined, name)
    writeFileSync(file, inAscii(withoutBuiltInImports(readFileSync(file, 'utf8'))))
  }
  for (const name of modules) if (name !== VERSION_CHECK) rmSync(path.join(dist, name))
  cpSync(joined, dist, { recursive: true })
  rmSync(joined, { recursive: true })
  copyLicences(dist)
  for (const name of beginWithCheck) {
    const file = path.join(dist, `${name}.js`)
    writeFileSync(
      file,
      `import './${path.posix.relative(path.posix.dirname(name), VERSION_CHECK)}'\n${readFileSync(file, 'utf8')}`,
    )
  }
}

function isExternal(id: string): boolean {
  if (id.startsWith('.') || path.isAbsolute(id))
    return path.basename(id) === path.basename(VERSION_CHECK)
  return !Object.keys(INCLUDED).some((name) => id === name || id.startsWith(`${name}/`))
}

function copyLicences(dist: string): void {
  for (const [name, licence] of Object.entries(INCLUDED)) {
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
  const entries = new Set(['cli/main', ...exportedEntries()])
  for (const module of modules) {
    const text = readFileSync(path.join(dist, module), 'utf8')
    for (const [, name] of text.matchAll(STARTED_FILES))
      entries.add(path.posix.join(path.posix.dirname(module), name as string))
  }
  return [...entries]
}

/**
 * Returns a plugin that preserves each module's original `import.meta.url`. Some modules locate
 * files in the package relative to their own path.
 */
function keepModulePaths(dist: string): Plugin {
  return {
    name: 'keep-places',
    transform(code, id) {
      if (!code.includes('import.meta.url')) return undefined
      const place = path.relative(dist, id).split(path.sep).join('/')
      return code.replaceAll(
        'import.meta.url',
        `new URL("${PATH_PLACEHOLDER}${place}", import.meta.url).href`,
      )
    },
    renderChunk(code, { fileName }) {
      return code.replace(PATH_PLACEHOLDERS, (_, _quote, place: string) =>
        JSON.stringify(`./${path.posix.relative(path.posix.dirname(fileName), place)}`),
      )
    },
  }
}
