/**
 * Turns the imports of built-in modules in a joined file into calls of `process.getBuiltinModule`.
 *
 * For an import, Node.js reads every member of the module. That loads what it would otherwise load
 * on first use, such as file streams, Web Crypto and standard input, and takes a fifteenth of the
 * start of a node.
 */

/** As the bundler prints them, at the top of a file. Other forms stay imports. */
const IMPORT = /^import (?:([\w$]+),? )?(?:(\{[^}]*\}) )?from ("node:[^"]+");$/gm

export function withoutBuiltInImports(code: string): string {
  return code.replace(IMPORT, (_, whole?: string, members?: string, name?: string) =>
    [whole, members?.replaceAll(' as ', ': ')]
      .filter((target) => target !== undefined)
      .map((target) => `const ${target} = globalThis.process.getBuiltinModule(${name});`)
      .join(' '),
  )
}
