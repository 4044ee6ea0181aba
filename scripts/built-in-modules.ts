/**
 * Rewrites the imports of built-in modules in a bundled file as calls to
 * `process.getBuiltinModule`.
 *
 * When a built-in module is imported, Node.js reads all of its members. This loads parts that would
 * otherwise be loaded on first use, such as file streams, Web Crypto and standard input, and
 * accounts for a fifteenth of a node's startup time.
 */

/**
 * Matches imports in the form that the bundler prints at the top of a file. Imports in other forms
 * are left unchanged.
 */
const IMPORT = /^import (?:([\w$]+),? )?(?:(\{[^}]*\}) )?from ("node:[^"]+");$/gm

export function withoutBuiltInImports(code: string): string {
  return code.replace(IMPORT, (_, whole?: string, members?: string, name?: string) =>
    [whole, members?.replaceAll(' as ', ': ')]
      .filter((target) => target !== undefined)
      .map((target) => `const ${target} = globalThis.process.getBuiltinModule(${name});`)
      .join(' '),
  )
}
