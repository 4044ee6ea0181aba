/**
 * Preloaded in a checkout, where the sources run as they are: has them load the schema library as
 * one file, and takes their imports of each other at their word. To look each of them up on disk
 * costs a starting node 100 ms.
 *
 * Processes that tests start load them from the bundle of bundle-sources.ts, where there is one of
 * the present sources.
 */
import { existsSync } from 'node:fs'
import nodeModule from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'

const root = new URL('..', import.meta.url).href
const sources = `${root}src/`
/** The `typeboxFile` of bootstrap.mjs, which is not imported because this runs in every process. */
const typebox = new URL('../node_modules/typebox/one-file.mjs', import.meta.url).href
const hasTypebox = existsSync(fileURLToPath(typebox))
const bundle = bundleOfThisProcess()

// A test starts an older Node.js, which has no such hooks.
nodeModule.registerHooks?.({ resolve })

/** @type {import('node:module').ResolveHookSync} */
export function resolve(specifier, context, next) {
  const { parentURL = '' } = context
  if (specifier.startsWith('.') && specifier.endsWith('.ts') && parentURL.startsWith(root))
    return found(new URL(specifier, parentURL).href)
  if (bundle !== undefined && specifier.endsWith('.ts') && specifier.startsWith(sources))
    return found(specifier)
  if (hasTypebox && (specifier === 'typebox' || specifier === 'typebox/compile'))
    return { url: typebox, format: 'module', shortCircuit: true }
  return next(specifier, context)
}

function found(url) {
  return bundle !== undefined && url.startsWith(sources) && !url.endsWith('.test.ts')
    ? {
        url: `${bundle}src/${url.slice(sources.length, -'.ts'.length)}.js`,
        format: 'module',
        shortCircuit: true,
      }
    : { url, format: 'module-typescript', shortCircuit: true }
}

/**
 * Tests themselves run the sources, so that their stack traces name them. So do programs on the
 * command line and processes with a preload of their own: these look at modules, or change them.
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
