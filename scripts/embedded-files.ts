/**
 * Embeds the files that a node needs at run time into its code. An application's bundler copies
 * only code, so without this a bundled node would have no storage and no dashboard. The files
 * are in Base64, so that no bundler rewrites them.
 */
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { type InputOptions, type Plugin, rolldown } from 'rolldown'

/** Matches the expression with which a storage module locates the entry file of its thread. */
const THREAD_URL =
  /new URL\(\s*import\.meta\.url\.endsWith\('\.ts'\) \? '[^']+' : '([^']+)',\s*import\.meta\.url,?\s*\)/

/** Replaces the file URL of each storage thread with a `data:` URL that holds its code. */
export function embedThreads(dist: string, external: InputOptions['external']): Plugin {
  return {
    name: 'embed-threads',
    async transform(code, id) {
      const [expression, file] = THREAD_URL.exec(code) ?? []
      if (expression === undefined || file === undefined || !hasEmbeddedThread(dist, id))
        return undefined
      const input = path.join(path.dirname(id), file)
      const bundle = await rolldown({ input, platform: 'node', external })
      const { output } = await bundle.generate({ codeSplitting: false, comments: false })
      // Without a source URL, each line of a stack trace would contain the whole code.
      const name = `mpreg/${path.relative(dist, input).split(path.sep).join('/')}`
      const source = Buffer.from(`${output[0].code}\n//# sourceURL=${name}`).toString('base64')
      return code.replace(expression, `new URL("data:text/javascript;base64,${source}")`)
    },
  }
}

export function hasEmbeddedThread(dist: string, module: string): boolean {
  return path.relative(dist, module).split(path.sep)[1] === 'storage'
}

/**
 * Replaces the module that locates the built dashboard with one that contains it. The contents are
 * loaded when the dashboard is first requested.
 */
export function embedDashboard(dist: string): Plugin {
  const locator = path.join(dist, 'node', 'management', 'common', 'page-folder.js')
  const contents = path.join(dist, 'dashboard.js')
  return {
    name: 'embed-dashboard',
    resolveId: (id) => (id === contents ? id : undefined),
    load(id) {
      if (id === locator)
        return `export const pageFolder = async () => (await import(${JSON.stringify(contents)})).files`
      if (id !== contents) return undefined
      return `export const files = new Map(${JSON.stringify(filesIn(path.join(dist, 'ui')))})`
    },
  }
}

/**
 * Adds a copy of `jose`, which is used only if the installed one cannot be loaded. That library is
 * published only as ES modules, and Jest does not load those by default.
 */
export function embedJose(): Plugin {
  const copy = JSON.stringify(fileURLToPath(import.meta.resolve('jose')))
  return {
    name: 'embed-jose',
    transform: (code) =>
      code.includes("import('jose')")
        ? code.replaceAll("import('jose')", () => `import('jose').catch(() => import(${copy}))`)
        : undefined,
  }
}

/** Returns the relative path of each file, and its bytes in Base64. */
function filesIn(folder: string): [string, string][] {
  return globSync('**/*.*', { cwd: folder }).map((name) => [
    name.split(path.sep).join('/'),
    readFileSync(path.join(folder, name), 'base64'),
  ])
}
