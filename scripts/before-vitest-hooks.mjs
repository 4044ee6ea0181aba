/**
 * Resolves the imports of a worker before Vitest does, in single runs: the hook that was registered
 * last runs first. Vitest's hook reports each import to its main process, which only the watch mode
 * needs.
 */
import { registerHooks } from 'node:module'
import { resolve } from './load-sources.mjs'

/**
 * Vitest gives test files, and this one, a new URL at each import. The compile cache would not know
 * them, and this file would run again.
 */
const RENAMED = /^(file:.*(?:\.test\.ts|\/before-vitest-hooks\.mjs))%3Fvitest=\d+$/

registerHooks({
  resolve: (specifier, context, next) => resolve(specifier.replace(RENAMED, '$1'), context, next),
})
