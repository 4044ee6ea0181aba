/**
 * Resolves the imports of a worker before Vitest does, in single runs. Its hook costs time for what only the watch mode needs: it reports each import
 * to the main process, and gives each test file a new URL, which the compile cache does not know.
 */
import { registerHooks } from 'node:module'
import { resolve } from './load-sources.mjs'

const TEST_FILE = /^(file:.*\.test\.ts)%3Fvitest=\d+$/

// Vitest runs this file again for each test file. The hook that was registered last runs first.
const isRegistered = Symbol.for('mpreg.before-vitest-hooks')
if (!(isRegistered in globalThis)) {
  globalThis[isRegistered] = true
  registerHooks({
    resolve(specifier, context, next) {
      const [, url] = TEST_FILE.exec(specifier) ?? []
      return url === undefined
        ? resolve(specifier, context, next)
        : { url, format: 'module-typescript', shortCircuit: true }
    },
  })
}
