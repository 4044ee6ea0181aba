/**
 * Converts the bundler's ES modules to CommonJS.
 *
 * The bundler's own CommonJS output reads every imported name through a getter, at each use. Here
 * an import becomes a constant, which is as fast as in an ES module. That is correct only if the
 * files import each other in no cycle and reassign no export, so the conversion checks both.
 */
import { compileFunction } from 'node:vm'
import type { OutputChunk } from 'rolldown'
import { parseAst } from 'rolldown/parseAst'
import { requireLoadedNow } from './loaded-now.ts'

type Statement = ReturnType<typeof parseAst>['body'][number]
type Import = Extract<Statement, { type: 'ImportDeclaration' }>
type Export = Extract<Statement, { type: 'ExportNamedDeclaration' }>

const DYNAMIC_IMPORT = /\bimport\("([^"]+)"\)/g
/** The bundler's substitute for `require`, with which the included libraries load others. */
const REQUIRE_DEFINITION = /^(var __require = ).*import\.meta\.url.*$/m
const WRAPPER_PARAMETERS = ['exports', 'require', 'module', '__filename', '__dirname']

export function commonJsName(name: string): string {
  return name.replace(/\.js$/, '.cjs')
}

/** @param mayAwait Allows top-level `await`, for a program that no other file imports. */
export function asCommonJs(code: string, fileName: string, { mayAwait = false } = {}): string {
  const { body } = parseAst(code)
  const withRequires = replaceStatements(code, body, (statement) => {
    if (statement.type === 'ImportDeclaration')
      return bindings(statement, loading(statement.source.value))
    return isExportList(statement) ? '' : undefined
  })
  const converted = requireLoadedNow(withRequires, loading)
    .concat(exporting(body, fileName))
    .replace(DYNAMIC_IMPORT, (_, name: string) => `Promise.resolve().then(() => ${loading(name)})`)
    .replace(REQUIRE_DEFINITION, '$1undefined;')
    .replace(/\b__require\("([^"]+)"\)/g, (_, name: string) => loading(name))
  const strict = `"use strict";\n${mayAwait ? awaiting(converted) : converted}`
  // This throws if syntax of ES modules is left, such as a top-level `await`.
  compileFunction(strict, WRAPPER_PARAMETERS, { filename: fileName })
  return strict
}

/** As in an ES module, the exit code is 13 if the program ends while it still awaits something. */
function awaiting(code: string): string {
  return `const unsettled = () => { process.exitCode ??= 13; };
process.once("beforeExit", unsettled);
(async () => {
${code}
process.off("beforeExit", unsettled);
})();
`
}

/** Keeps a file an ES module, and makes it import the converted files of the package. */
export function importingCommonJs(code: string): string {
  return replaceStatements(code, parseAst(code).body, (statement) => {
    if (statement.type !== 'ImportDeclaration' && !isExportList(statement)) return undefined
    if (!statement.source || !isRelative(statement.source.value)) return undefined
    const file = `file$${statement.start}`
    const head = `import ${file} from "${commonJsName(statement.source.value)}";`
    if (statement.type === 'ImportDeclaration') return `${head} ${bindings(statement, file)}`
    const members = statement.specifiers.map((one) =>
      member(nameOf(one.local), nameOf(one.exported)),
    )
    return `${head} export const { ${members.join(', ')} } = ${file};`
  }).replace(DYNAMIC_IMPORT, (whole, name: string) =>
    isRelative(name) ? `import("${commonJsName(name)}").then((file) => file.default)` : whole,
  )
}

export function refuseImportCycles(chunks: readonly OutputChunk[]): void {
  const importsOf = new Map(chunks.map(({ fileName, imports }) => [fileName, imports]))
  const checked = new Set<string>()
  function visit(file: string, trail: readonly string[]): void {
    if (trail.includes(file))
      throw new Error(`the bundled files import each other: ${[...trail, file].join(' > ')}`)
    if (checked.has(file)) return
    for (const imported of importsOf.get(file) ?? []) visit(imported, [...trail, file])
    checked.add(file)
  }
  for (const file of importsOf.keys()) visit(file, [])
}

function replaceStatements(
  code: string,
  body: readonly Statement[],
  replacement: (statement: Statement) => string | undefined,
): string {
  let result = ''
  let at = 0
  for (const statement of body) {
    const text = replacement(statement)
    if (text === undefined) continue
    result += code.slice(at, statement.start) + text
    at = statement.end
  }
  return result + code.slice(at)
}

function isRelative(name: string): boolean {
  return name.startsWith('.')
}

/**
 * Returns the expression that loads a module. Built-in modules are not loaded with `require`, so
 * that an application's bundler does not mistake our uses of files and threads for its assets.
 */
function loading(name: string): string {
  if (name.startsWith('node:')) return `globalThis.process.getBuiltinModule("${name}")`
  return `require("${isRelative(name) ? commonJsName(name) : name}")`
}

function bindings({ specifiers }: Import, loaded: string): string {
  if (specifiers.length === 0) return `${loaded};`
  const wholes = specifiers.flatMap((one) => (one.type === 'ImportSpecifier' ? [] : one.local.name))
  const members = specifiers.flatMap((one) =>
    one.type === 'ImportSpecifier' ? member(nameOf(one.imported), one.local.name) : [],
  )
  const targets = members.length === 0 ? wholes : [...wholes, `{ ${members.join(', ')} }`]
  return targets.map((target) => `const ${target} = ${loaded};`).join(' ')
}

function isExportList(statement: Statement): statement is Export {
  return statement.type === 'ExportNamedDeclaration' && !statement.declaration
}

function exporting(body: readonly Statement[], fileName: string): string {
  const variables = reassignableIn(body)
  const members = body.filter(isExportList).flatMap(({ source, specifiers }) =>
    specifiers.map(({ exported, local }) => {
      const name = nameOf(local)
      if (source) return member(nameOf(exported), `${loading(source.value)}.${name}`)
      if (variables.has(name))
        throw new Error(`${fileName} exports the variable ${name}: export a function instead`)
      return member(nameOf(exported), name)
    }),
  )
  return `\nmodule.exports = { ${members.join(', ')} };\n`
}

/** The bundler also uses `var` for classes and constants, but then with an initial value. */
function reassignableIn(body: readonly Statement[]): Set<string> {
  const names = new Set<string>()
  for (const statement of body) {
    if (statement.type !== 'VariableDeclaration') continue
    for (const { id, init } of statement.declarations)
      if (id.type === 'Identifier' && (statement.kind === 'let' || !init)) names.add(id.name)
  }
  return names
}

function member(key: string, value: string): string {
  return key === value ? key : `${key}: ${value}`
}

function nameOf(name: { readonly name: string } | { readonly value: string }): string {
  return 'name' in name ? name.name : JSON.stringify(name.value)
}
