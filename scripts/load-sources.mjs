/**
 * This file is preloaded in a checkout, where the sources run directly. It makes them load the
 * schema library as a single file, and resolves imports between source files without checking the
 * disk. Looking up each import on disk would add 100 ms to a node's startup.
 *
 * Processes that tests spawn load the sources from the bundle built by bundle-sources.ts, if there
 * is an up-to-date one.
 */
import { existsSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'

const root = new URL('..', import.meta.url).href
const sources = `${root}src/`
/**
 * The same path as `typeboxFile` in bootstrap.mjs. It is repeated instead of imported because this
 * file runs in every process.
 */
const typebox = new URL('../node_modules/typebox/one-file.mjs', import.meta.url).href
const hasTypebox = existsSync(fileURLToPath(typebox))
const bundle = bundleOfThisProcess()

registerHooks({ resolve })

/** @type {import('node:module').ResolveHookSync} */
export function resolve(specifier, context, next) {
  const { parentURL = '' } = context
  if (specifier.startsWith('.') && specifier.endsWith('.ts') && parentURL.startsWith(root))
    return resolvedTo(new URL(specifier, parentURL).href)
  if (bundle !== undefined && specifier.endsWith('.ts') && specifier.startsWith(sources))
    return resolvedTo(specifier)
  if (hasTypebox && (specifier === 'typebox' || specifier === 'typebox/compile'))
    return { url: typebox, format: 'module', shortCircuit: true }
  return next(specifier, context)
}

function resolvedTo(url) {
  return bundle !== undefined && url.startsWith(sources) && !url.endsWith('.test.ts')
    ? {
        url: `${bundle}src/${url.slice(sources.length, -'.ts'.length)}.js`,
        format: 'module',
        shortCircuit: true,
      }
    : { url, format: 'module-typescript', shortCircuit: true }
}

/**
 * Returns the URL of the bundle, or undefined if this process should run the sources. The tests
 * themselves run the sources, so that their stack traces show source files. So do inline scripts
 * (`--eval`) and processes with their own preload, because they inspect or patch modules.
 */
function bundleOfThisProcess() {
  const folder = process.env.SOURCES_BUNDLE
  const [, program = ''] = process.argv
  const isOfTests = /[\\/]node_modules[\\/]/.test(program) || program === ''
  const isSpecial = process.execArgv.some((option) =>
    /^(?:--(?:eval|import|require)|-[epr])\b/.test(option),
  )
  return folder && !isOfTests && !isSpecial ? `${pathToFileURL(folder).href}/` : undefined
}
