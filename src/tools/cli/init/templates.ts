/**
 * The files that `mpreg init` writes. They are those of examples/nextjs, which the package
 * contains, adapted to the project's language and layout.
 */
import { existsSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { readTextFileSync } from '../../../core/files/index.ts'
import { CommandFailure } from '../output/outcome.ts'
import { type Project, routesOf } from './project.ts'

export interface Template {
  /** The path in the project. */
  readonly file: string
  /** Other paths under which the project may already have the file. */
  readonly alternatives?: readonly string[]
  readonly text: string
  /** An existing file that contains this text needs nothing more, however it has been edited. */
  readonly sign: string
  /** What to add to an existing file, if that is less than `text`. */
  readonly addition?: string | undefined
  /** An existing file without this text needs more than the addition. */
  readonly additionNeeds?: string
}

const SHARED = {
  'workflows/contract.ts': 'report:',
  'workflows/report.ts': '.workflow(',
  'workflows/report.test.ts': 'createTestFabric(',
}
const FOR_NEXT = {
  ...SHARED,
  'workflows/worker.ts': 'runWorker(',
  'lib/mpreg.ts': 'createNextNode(',
  'lib/mpreg-login.ts': 'userIdOf',
  'instrumentation.ts': 'mpreg.start(',
  'app/mpreg/[...path]/route.ts': 'mpreg.handlers',
}

const PLAIN_WORKER = `// The first import reads the .env files. A variable that is already set keeps its value.
import 'mpreg/env'
import { createNode, settingsFromEnvironment } from 'mpreg'
import { contract } from './contract'
import { defineReport } from './report'

// With --dev and no database, work is stored in .mpreg/. Never pass it in production, because it
// also opens the dashboard to every user of the machine.
const development = process.argv.includes('--dev')
const databaseUrl = process.env.DATABASE_URL
if (!development && !databaseUrl) throw new Error('Set DATABASE_URL, or pass --dev.')

async function main() {
  const node = await createNode(
    { development, databaseUrl, ...settingsFromEnvironment() },
    { contract },
  )
  defineReport(node)
  await node.start()
  node.stopOnSignals()
}

void main()
`

const PLAIN_HANDLER = `import { connect } from 'mpreg/postgres'
import { contract } from './contract'
import { defineReport } from './report'

export const worker = await connect({
  databaseUrl: process.env.DATABASE_URL,
  contract,
})
defineReport(worker)

// Your other functions start a run with worker.workflows.start('report', { pages: 3 }).
// Only your host's scheduler calls this one. Keep forMs about ten seconds below its time limit.
export function handler() {
  return worker.work({ forMs: 50_000, scheduled: true })
}

// A request can invoke this one to begin its run at once. It cannot hide a stopped scheduler.
export function workNow() {
  return worker.work({ forMs: 50_000 })
}
`
const SERVERLESS_OPTION = `  // Each route that starts runs needs a maxDuration of about ten seconds more than forMs.
  serverless: { after, secret: process.env.CRON_SECRET, forMs: 50_000 },
`
const MAX_DURATION = 'export const maxDuration = 60\n'

const SOURCE_EXTENSIONS = ['.ts', '.tsx', '.mts', '.js', '.jsx', '.mjs', '.cjs'] as const
/** Next.js finds these files only if they have one of its `pageExtensions`. */
const FOUND_BY_NEXT = /^(?:app\/|instrumentation\.)/

export function templatesFor(project: Project): Template[] {
  const usual = project.kind === 'nextjs' ? forNext(project) : forNode()
  const templates = project.isServerless
    ? usual.flatMap((one) => forServerless(project, one))
    : usual
  return templates.map(({ addition, file, sign, text }) => ({
    sign,
    file: fileIn(project, file),
    alternatives: alternativesIn(project, file),
    text: adapted(project, text),
    addition: addition && adapted(project, addition),
  }))
}

/**
 * Returns the path that a file of the example has in the project.
 * @throws {CommandFailure} If Next.js would find the file under no name.
 */
export function fileIn({ isTypeScript, kind, next, sources }: Project, file: string): string {
  const named = kind === 'node' ? file.replace(/\.ts$/, '.mts') : file
  const usual = sources + (isTypeScript ? named : named.replace(/ts(x?)$/, 'js$1'))
  if (!FOUND_BY_NEXT.test(file)) return usual
  const wanted = path.extname(usual)
  const [extension] = [wanted, ...(isTypeScript ? ['.tsx'] : ['.js', '.jsx'])].flatMap((ending) =>
    next.pageExtensions.filter((one) => `.${one}`.endsWith(ending)),
  )
  if (extension !== undefined) return `${stemOf(usual)}.${extension}`
  throw new CommandFailure(
    `Next.js would ignore ${usual}. Add '${wanted.slice(1)}' to pageExtensions in next.config, and run mpreg init again.`,
  )
}

export function withSourceExtensions(stem: string): string[] {
  return SOURCE_EXTENSIONS.map((extension) => stem + extension)
}

function alternativesIn({ next, sources }: Project, file: string): string[] {
  const stem = sources + stemOf(file)
  if (!FOUND_BY_NEXT.test(file)) return withSourceExtensions(stem)
  return next.pageExtensions.map((extension) => `${stem}.${extension}`)
}

function stemOf(file: string): string {
  return file.replace(/\.\w+$/, '')
}

export function exampleText(file: string): string {
  const url = new URL('../../../../examples/nextjs/', import.meta.url)
  return readTextFileSync(path.join(fileURLToPath(url), file))
}

function forNext(project: Project): Template[] {
  const { folder } = project
  // A page needs a root layout, which a project with only the Pages Router or route groups lacks.
  const hasLayout = alternativesIn(project, 'app/layout.tsx').some((file) =>
    existsSync(path.join(folder, file)),
  )
  const layout: Record<string, string> = hasLayout ? {} : { 'app/report/layout.tsx': '<html' }
  // Two files for one route fail the build.
  const isTaken = routesOf(project, 'report').some((file) => file !== 'app/report/page')
  const page = isTaken ? {} : { 'app/report/page.tsx': 'mpreg/react', ...layout }
  return fromExample({ ...FOR_NEXT, ...page }).map((template) =>
    template.file === 'instrumentation.ts'
      ? { ...template, addition: `// In the async function register:\n${bodyOf(template.text)}\n` }
      : template,
  )
}

function forNode(): Template[] {
  const worker = { file: 'workflows/worker.ts', text: PLAIN_WORKER, sign: 'createNode(' }
  return [...fromExample(SHARED), worker]
}

function forServerless({ hasStableAfter, kind }: Project, template: Template): Template[] {
  const { file, text } = template
  if (file === 'lib/mpreg.ts') {
    const importOfAfter = `import { ${hasStableAfter ? '' : 'unstable_after as '}after } from 'next/server'\n`
    const whole = text
      .replace(/(?<='mpreg\/next'\n)/, importOfAfter)
      .replace(/(?<= {2}contract,\n)/, SERVERLESS_OPTION)
    const addition = `${importOfAfter}// In the options of createNextNode:\n${SERVERLESS_OPTION}`
    return [{ file, text: whole, sign: 'serverless:', addition, additionNeeds: template.sign }]
  }
  if (file.endsWith('/route.ts'))
    return [
      {
        file,
        text: text + MAX_DURATION,
        sign: 'maxDuration',
        addition: MAX_DURATION,
        additionNeeds: template.sign,
      },
    ]
  // A worker that has only the database registers no functions.
  if (kind !== 'nextjs' && file === 'workflows/contract.ts')
    return [{ ...template, text: text.replace(/^ {2}functions: .*\n/m, '') }]
  if (kind === 'nextjs' || file !== 'workflows/report.ts') return [template]
  const workflow = `${text.slice(0, text.indexOf('\n  // The option `user`'))}}\n`
    .replace(
      /import type \{[^{}]*\} from 'mpreg'/,
      "import type { DatabaseWorker } from 'mpreg/postgres'",
    )
    .replace(/TypedNode<[^<>]*>/, "Pick<DatabaseWorker<typeof contract>, 'workflow'>")
  return [
    { ...template, text: workflow },
    { file: 'workflows/handler.ts', text: PLAIN_HANDLER, sign: '.work(' },
  ]
}

function fromExample(signs: Readonly<Record<string, string>>): Template[] {
  return Object.entries(signs).map(([file, sign]) => ({ file, sign, text: exampleText(file) }))
}

function bodyOf(functionText: string): string {
  return functionText.trim().split('\n').slice(1, -1).join('\n').replace(/^ {2}/gm, '')
}

function adapted({ databaseVariable, isTypeScript, kind, next }: Project, given: string): string {
  const text = given.replaceAll('DATABASE_URL', databaseVariable)
  const resolvable =
    kind === 'node'
      ? text.replace(/(from '\.[^']+)'/g, "$1.mjs'")
      : text.replace(/(?<=['"])\/mpreg(?=['"])/g, `${next.basePath}/mpreg`)
  return isTypeScript ? resolvable : withoutTypes(resolvable)
}

/** The example has types only in `import type` lines, and on the last parameter of a function. */
function withoutTypes(text: string): string {
  return text
    .replace(/^import type .*\n/gm, '')
    .replace(/: [A-Z]\w*(?:<[^):]*>)?\)/g, ')')
    .trimStart()
}
