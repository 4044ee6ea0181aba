/**
 * The files that `mpreg init` writes. They are those of examples/nextjs, which the package
 * contains, adapted to the project's language and layout.
 */
import { existsSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { readTextFileSync } from '../../../core/files/index.ts'
import { type Project, routesOf } from './project.ts'

export interface Template {
  /** The path in the project. */
  readonly file: string
  readonly text: string
  /** An existing file that contains this text needs nothing more, however it has been edited. */
  readonly sign: string
  /** What to add to an existing file, if that is less than `text`. */
  readonly addition?: string | undefined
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

const PLAIN_WORKER = `import { existsSync } from 'node:fs'
import { createNode, settingsFromEnvironment } from 'mpreg'
import { contract } from './contract'
import { defineReport } from './report'

// The command line reads these files too. A variable that is already set keeps its value.
for (const file of ['.env.local', '.env']) if (existsSync(file)) process.loadEnvFile(file)

// With --dev and no database, work is stored in .mpreg/. Never pass it in production, because it
// also opens the dashboard to every user of the machine.
const development = process.argv.includes('--dev')
const databaseUrl = process.env.DATABASE_URL
if (!development && !databaseUrl) throw new Error('Set DATABASE_URL, or pass --dev.')

async function main() {
  const node = await createNode(
    { defaults: '0.6', development, databaseUrl, ...settingsFromEnvironment() },
    { contract },
  )
  defineReport(node)
  await node.start()
  node.stopOnSignals()
}

void main()
`

export const SOURCE_EXTENSIONS = ['.ts', '.tsx', '.mts', '.js', '.jsx', '.mjs', '.cjs'] as const

export function templatesFor(project: Project): Template[] {
  const templates = project.kind === 'nextjs' ? forNext(project) : forNode()
  return templates.map(({ file, text, ...rest }) => ({
    ...rest,
    file: fileIn(project, file),
    text: adapted(project, text),
  }))
}

/** Returns the path that a file of the example has in the project. */
export function fileIn({ isTypeScript, kind, sources }: Project, file: string): string {
  const named = kind === 'node' ? file.replace(/\.ts$/, '.mts') : file
  return sources + (isTypeScript ? named : named.replace(/ts(x?)$/, 'js$1'))
}

export function exampleText(file: string): string {
  const url = new URL('../../../../examples/nextjs/', import.meta.url)
  return readTextFileSync(path.join(fileURLToPath(url), file))
}

function forNext(project: Project): Template[] {
  const { folder, sources } = project
  // A page needs a root layout, which a project with only the Pages Router or route groups lacks.
  const hasLayout = SOURCE_EXTENSIONS.some((extension) =>
    existsSync(path.join(folder, sources, `app/layout${extension}`)),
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

function fromExample(signs: Readonly<Record<string, string>>): Template[] {
  return Object.entries(signs).map(([file, sign]) => ({ file, sign, text: exampleText(file) }))
}

function bodyOf(functionText: string): string {
  return functionText.trim().split('\n').slice(1, -1).join('\n').replace(/^ {2}/gm, '')
}

function adapted({ isTypeScript, kind }: Project, text: string): string {
  const resolvable = kind === 'node' ? text.replace(/(from '\.[^']+)'/g, "$1.mjs'") : text
  return isTypeScript ? resolvable : withoutTypes(resolvable)
}

/** The example has types only in `import type` lines, and on the last parameter of a function. */
function withoutTypes(text: string): string {
  return text
    .replace(/^import type .*\n/gm, '')
    .replace(/: [A-Z]\w*(?:<[^>]*>)?\)/g, ')')
    .trimStart()
}
