import { createRequire } from 'node:module'

/**
 * Loads a module synchronously, for callers that cannot wait for `import()`.
 *
 *     loadNow<typeof import('./hubs.ts')>('./hubs.ts', import.meta.url, () => require('./hubs.ts'))
 *
 * Write the call in exactly this form, because scripts/loaded-now.ts replaces it in the package.
 * Code that a node loads with `import()` must not import the same module, since Node.js refuses to
 * require a module while an import of it is under way.
 *
 * @param bundled Runs only in a bundle of the sources. A bundler follows nothing but a literal
 *   `require`, which does not exist in an ES module that runs by itself.
 */
export function loadNow<Module>(
  file: string,
  importer: string | undefined,
  bundled: () => Module,
): Module {
  return importer?.endsWith('.ts') ? (createRequire(importer)(file) as Module) : bundled()
}
