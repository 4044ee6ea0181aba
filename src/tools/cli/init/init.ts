/** `mpreg init` adds a workflow, a worker and a test to a project. It overwrites nothing. */
import { mkdirSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import type { Command } from 'commander'
import { isJsonMode } from '../output/json-mode.ts'
import { jsonLine } from '../output/json-output.ts'
import { CommandFailure, firstLine } from '../output/outcome.ts'
import { type Change, planFor } from './plan.ts'
import { type Project, projectIn, textIn } from './project.ts'
import { fileIn } from './templates.ts'

interface Step {
  readonly purpose: string
  readonly command: string
}

const DONE = { create: 'created', append: 'appended to', keep: 'kept', add_by_hand: 'kept' }

export function declareInit(command: Command): void {
  command
    .argument('[folder]', 'the folder of the project', '.')
    .option('--serverless', 'for a host without a lasting process, such as Vercel or AWS Lambda')
    .action((folder: string, options: { serverless?: boolean }) => {
      const project = projectIn(path.resolve(folder), options)
      const changes = planFor(project)
      for (const change of changes) apply(project, change)
      const steps = stepsFor(project, changes)
      const files = changes.map((change) =>
        change.action === 'add_by_hand' ? change : { action: change.action, file: change.file },
      )
      const text = isJsonMode()
        ? jsonLine({
            kind: project.kind,
            packageManager: project.manager.name,
            files,
            notes: notesFor(project),
            steps,
            mcp: mcpFor(project),
          })
        : reportOf(project, changes, steps)
      process.stdout.write(`${text}\n`)
    })
}

function apply({ folder }: Project, change: Change): void {
  if (change.action !== 'create' && change.action !== 'append') return
  const file = path.join(folder, change.file)
  try {
    mkdirSync(path.dirname(file), { recursive: true })
    writeFileSync(file, change.text, { flag: change.action === 'create' ? 'wx' : 'a' })
  } catch (error) {
    throw new CommandFailure(
      `${change.file} cannot be written: ${firstLine(error)}. Correct that, and run mpreg init again.`,
      { cause: error },
    )
  }
}

function stepsFor(project: Project, changes: readonly Change[]): Step[] {
  const { devScript, manager, next } = project
  const isNext = project.kind === 'nextjs'
  // Node.js itself does not resolve imports without an extension, as Next.js projects write them.
  const needsTsx = isNext || project.isTypeScript
  const node = needsTsx ? `${manager.node} --import tsx` : manager.node
  const worker = `${node} ${fileIn(project, 'workflows/worker.ts')}`
  const missing = ['mpreg', 'zod', ...(needsTsx ? ['tsx'] : [])].filter(
    (name) => !project.packages.includes(name),
  )
  // pnpm fails if a package has an install script that nobody has approved, and tsx needs esbuild.
  const approval =
    manager.name === 'pnpm' && missing.includes('tsx') ? ['--allow-build=esbuild'] : []
  const install = {
    purpose: 'Install what is missing',
    command: `${manager.add} ${[...missing, ...approval].join(' ')}`,
  }
  const has = (part: string): boolean => changes.some(({ file }) => file.includes(part))
  const port = /(?:--port[ =]| -p |\bPORT=)(\d+)/.exec(devScript ?? '')?.[1] ?? 3000
  const openPage = `, and open http://localhost:${port}${next.basePath}/report`
  const startRun = {
    purpose: 'Start a run from another terminal',
    command: `${manager.exec} mpreg workflow start report '{"pages":3}'`,
  }
  const start = isNext
    ? {
        purpose: `Start the server${has('report/page') ? openPage : ''}`,
        command: devScript === undefined ? `${manager.exec} next dev` : `${manager.run} dev`,
      }
    : { purpose: 'Start the worker for development', command: `${worker} --dev` }
  const produce = {
    purpose: `Run a worker in production, with ${project.databaseVariable} set`,
    command: worker,
  }
  const test = {
    purpose: 'Run the test',
    command: `${node} --test ${fileIn(project, 'workflows/report.test.ts')}`,
  }
  return [
    ...(missing.length === 0 ? [] : [install]),
    start,
    ...(has('report.test') ? [...(has('report/page') ? [] : [startRun]), test] : []),
    ...(project.isServerless ? [] : [produce]),
  ]
}

function notesFor(project: Project): string[] {
  const { folder, kind } = project
  const place = folder === process.cwd() ? [] : [`Run the commands below in ${folder}.`]
  return [...(kind === 'nextjs' ? notesOnRoute(project) : []), ...notesOnHost(project), ...place]
}

function notesOnHost(project: Project): string[] {
  const { databaseVariable, hasStableAfter, isServerless, kind, next } = project
  if (!isServerless) return []
  const onPreviews = `Give preview deployments their own database in ${databaseVariable}. On that of production, they take no work.`
  if (kind !== 'nextjs')
    return [
      `At your host, set ${databaseVariable}, and let its scheduler call the handler in ${fileIn(project, 'workflows/handler.ts')} every minute, with a time limit of 60 seconds.`,
    ]
  const onAfter = `Next.js 15.0 needs experimental: { after: true } in ${next.file ?? 'next.config.mjs'}. When you upgrade Next.js, remove that option, and import after in place of unstable_after.`
  return [
    `At your host, set ${databaseVariable}, and set CRON_SECRET to a long random text. Its scheduler must request ${next.basePath}/mpreg/work every minute, with that secret as a bearer token.`,
    "Vercel's free plan (Hobby) refuses to deploy a schedule for every minute. On that plan, remove the schedule, and let another scheduler send the request.",
    onPreviews,
    ...(hasStableAfter ? [] : [onAfter]),
  ]
}

function notesOnRoute(project: Project): string[] {
  const { basePath, failure, file, hasRoutingRules, pageExtensions } = project.next
  const middleware = pageExtensions
    .flatMap((extension) => [`middleware.${extension}`, `proxy.${extension}`])
    .map((name) => project.sources + name)
    .filter((name) => textIn(project, name) !== undefined)
  const routers = [...middleware, ...(hasRoutingRules ? [file] : [])]
  const onRouters = routers.map(
    (name) => `Check that ${name} neither rewrites nor redirects the paths under /mpreg.`,
  )
  if (file === undefined) return onRouters
  const remedy = 'put it before /mpreg in startThroughRoute and in the url of MpregProvider'
  // The file may compute another basePath from the variables of a deployment.
  const onPath =
    failure === undefined
      ? `The route of MPREG is ${basePath}/mpreg. If a deployment has another basePath, ${remedy}.`
      : `${file} could not be run (${failure}), so its options are unknown. If it has a basePath, ${remedy}. If it has pageExtensions, give one of them to instrumentation and to the new files in app/.`
  return [onPath, ...onRouters]
}

function mcpFor({ manager }: Project): object {
  const [command, ...args] = `${manager.execQuietly} mpreg mcp`.split(' ')
  return { mcpServers: { mpreg: { command, args } } }
}

function reportOf(project: Project, changes: readonly Change[], steps: readonly Step[]): string {
  const indented = (text: string): string => text.trimEnd().replace(/^(?=.)/gm, '    ')
  return [
    changes.map(({ action, file }) => `${DONE[action]} ${file}`).join('\n'),
    ...changes.flatMap((change) =>
      change.action === 'add_by_hand'
        ? `${change.file} already exists. Add this to it:\n${indented(change.text)}`
        : [],
    ),
    ...notesFor(project),
    ...steps.map(({ command, purpose }) => `${purpose}:\n${indented(command)}`),
    `To let a coding agent inspect your runs, add this to its MCP configuration, such as .mcp.json in the project's folder:\n${indented(JSON.stringify(mcpFor(project)))}`,
  ].join('\n\n')
}
