/**
 * Checks the import rules in .dependency-cruiser.cjs. Run it with `node scripts/import-rules.ts`.
 *
 * The script calls dependency-cruiser as a library, because its command line does not distinguish
 * "no violations" from "no files were read".
 */
import { existsSync, readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Statement, VariableDeclarator } from '@swc/core'
import { Visitor } from '@swc/core/Visitor.js'
import {
  cruise,
  type ICruiseResult,
  type IForbiddenRuleType,
  type IViolation,
} from 'dependency-cruiser'
import { root } from './bootstrap.mjs'

// dependency-cruiser walks the sources with swc's visitor, which fails on `using` declarations with
// "Unknown statement type". This patch adds support for them.
const visitStatement = Visitor.prototype.visitStatement
Visitor.prototype.visitStatement = function (statement: Statement | UsingDeclaration): Statement {
  if (statement.type !== 'UsingDeclaration') return visitStatement.call(this, statement)
  this.visitVariableDeclarators(statement.decls)
  return statement as unknown as Statement
}

/** A `using` declaration as swc parses it. It is missing from swc's published types too. */
interface UsingDeclaration {
  readonly type: 'UsingDeclaration'
  readonly decls: VariableDeclarator[]
}

export interface ImportReport {
  /** The number of this project's modules that were read. */
  readonly modules: number
  /**
   * The number of TypeScript files under src/. If `modules` is much smaller than this, the sources
   * were not parsed correctly.
   */
  readonly sources: number
  /** One sentence for each import that breaks a rule. */
  readonly violations: readonly string[]
}

/**
 * Checks the imports of a project against the import rules.
 *
 * @param base The folder that contains src/ and the other source folders. The rules always come
 *   from this repository.
 */
export async function checkImports(base: string): Promise<ImportReport> {
  const { forbidden, options } = createRequire(import.meta.url)(
    path.join(root, '.dependency-cruiser.cjs'),
  )
  const places = ['src', 'test', 'bench', 'scripts', 'debug'].filter((place) =>
    existsSync(path.join(base, place)),
  )
  async function apply(rules: IForbiddenRuleType[]): Promise<ICruiseResult> {
    const { output } = await cruise(
      places,
      { ...options, baseDir: base, validate: true, ruleSet: { forbidden: rules } },
      { ...options.enhancedResolveOptions },
    )
    if (typeof output === 'string')
      throw new Error(`dependency-cruiser answered with text: ${output}`)
    return output
  }
  // To find cycles, dependency-cruiser searches the whole graph again for every import. The cycle
  // rule is therefore applied only after `hasCycle` has found a cycle to report.
  let output = await apply(forbidden.filter(({ name }: IForbiddenRuleType) => name !== 'no-cycles'))
  if (hasCycle(output)) output = await apply(forbidden)
  return {
    modules: output.modules.filter(
      (module) => !module.source.includes('node_modules') && !module.coreModule,
    ).length,
    sources: readdirSync(path.join(base, 'src'), { recursive: true, encoding: 'utf8' }).filter(
      (file) => file.endsWith('.ts'),
    ).length,
    violations: describeViolations(output),
  }
}

function hasCycle({ modules }: ICruiseResult): boolean {
  const importsOf = new Map(modules.map(({ source, dependencies }) => [source, dependencies]))
  const entered = new Set<string>()
  const cleared = new Set<string>()
  function leadsToCycle(source: string): boolean {
    if (cleared.has(source)) return false
    if (entered.has(source)) return true
    entered.add(source)
    if (importsOf.get(source)?.some(({ resolved }) => leadsToCycle(resolved))) return true
    cleared.add(source)
    return false
  }
  return modules.some(({ source }) => leadsToCycle(source))
}

function describeViolations({ summary }: ICruiseResult): string[] {
  const why = new Map(
    summary.ruleSetUsed?.forbidden?.map((rule) => [rule.name, rule.comment ?? '']),
  )
  return summary.violations.map((violation) => {
    const { name } = violation.rule
    return `${name}: ${route(violation)}\n    ${why.get(name) ?? ''}`
  })
}

function route({ from, to, cycle, via }: IViolation): string {
  const between = cycle ?? via
  return [from, ...(between ? between.map((step) => step.name) : [to])].join(' → ')
}

async function main(): Promise<void> {
  const { modules, sources, violations } = await checkImports(root)
  for (const violation of violations) console.log(violation)
  const blind = modules < sources
  if (blind)
    console.log(
      `Only ${modules} modules were read, though src/ alone has ${sources}. Is @swc/core installed?`,
    )
  console.log(`${modules} modules, ${violations.length} broken rules`)
  if (blind || violations.length > 0) process.exitCode = 1
}

if (process.argv[1] && import.meta.url === pathToFileURL(process.argv[1]).href) await main()
