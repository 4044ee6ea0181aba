/**
 * Resolves a test worker's imports before Vitest does, in single runs. This works because the hook
 * that was registered last runs first. Vitest's own hook reports every import to its main process,
 * which is only needed in watch mode.
 */
import { registerHooks } from 'node:module'
import { resolve } from './load-sources.mjs'

/**
 * Vitest gives test files, and this file, a new URL on every import. Unless the suffix is removed,
 * those URLs miss the compile cache and this file runs again.
 */
const RENAMED = /^(file:.*(?:\.test\.ts|\/before-vitest-hooks\.mjs))%3Fvitest=\d+$/

registerHooks({
  resolve: (specifier, context, next) => resolve(specifier.replace(RENAMED, '$1'), context, next),
})
