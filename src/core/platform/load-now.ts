import { createRequire } from 'node:module'

/**
 * Loads a module synchronously, for callers that cannot wait for `import()`.
 *
 *     const { Hubs } = loadNow<typeof import('./hubs.ts')>('./hubs.ts', import.meta.url)
 *
 * Write the call in exactly this form. In the package, scripts/loaded-now.ts replaces it with a
 * plain `require`, which the bundlers of applications can follow.
 *
 * Code that a node loads with `import()` must not import the same module. Node.js refuses to
 * require a module while an import of it is under way.
 */
export function loadNow<Module>(file: string, importer: string): Module {
  return createRequire(importer)(file) as Module
}
