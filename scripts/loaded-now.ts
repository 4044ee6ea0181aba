/**
 * Bundles the modules that the sources load with `loadNow`. The bundler sees each call as a dynamic
 * import, and so gives the module a file of its own. That import then becomes a `require`.
 */
import type { Plugin } from 'rolldown'

const MARK = 'globalThis.LOADED_NOW'
const CALL =
  /\bloadNow\(\s*'([^']+)\.ts',\s*import\.meta\.url,\s*\(\) =>\s*require\('\1\.ts'\),?\s*\)/g
/** If the module shares its file with others, the bundler picks it from the file's exports. */
const MARKED_IMPORT =
  /globalThis\.LOADED_NOW\(import\("([^"]+)"\)(?:\.then\(\((\w+)\) => \2(\.[\w$]+)\))?\)/g

export function markLoadedNow(): Plugin {
  return {
    name: 'mark-loaded-now',
    transform: (code) =>
      code.includes('loadNow(')
        ? code.replace(CALL, `${MARK}(import('$1.js'))`).replace(/^import \{ loadNow \} .*$/m, '')
        : undefined,
  }
}

/** Makes each call use its `require`, for a bundle that keeps the URLs of the sources. */
export function loadingFromBundle(code: string): string {
  return code.replace(
    /('[^']+\.ts',\s*)import\.meta\.url(?=,\s*\(\) =>\s*require\()/g,
    '$1undefined',
  )
}

/** @param loading Returns the expression that loads a file of the package. */
export function requireLoadedNow(code: string, loading: (file: string) => string): string {
  const replaced = code.replace(
    MARKED_IMPORT,
    (_call, file: string, _parameter, member = '') => `${loading(file)}${member}`,
  )
  // Without the anchor, a line as long as the embedded dashboard would take minutes.
  const left = /^.*(?:LOADED_NOW|\bloadNow\().*/m.exec(replaced)
  if (left !== null) throw new Error(`this use of loadNow cannot be bundled: ${left[0].trim()}`)
  return replaced
}
