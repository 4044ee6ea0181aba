/** Decides what `mpreg init` does to each file of a project. It changes nothing itself. */
import { isUtf16, type Project, textIn } from './project.ts'
import { exampleText, type Template, templatesFor, withSourceExtensions } from './templates.ts'

export type Change =
  | { readonly action: 'create' | 'append'; readonly file: string; readonly text: string }
  /** The file exists, and its owner has to add the text. */
  | { readonly action: 'add_by_hand'; readonly file: string; readonly text: string }
  | { readonly action: 'keep'; readonly file: string }

const WORKER = /workflows\/worker\./
const CONTRACT = /workflows\/contract\./
const SAMPLE = /\/report[./]/
const SKILL = 'skills/mpreg/SKILL.md'
const VERCEL_FILES = ['json', 'toml', 'ts', 'mts', 'js', 'mjs', 'cjs'].map((end) => `vercel.${end}`)
/** Sleeps and retries wait for the scheduler. Vercel's free plan refuses this when it deploys. */
const EVERY_MINUTE = '* * * * *'

export function planFor(project: Project): Change[] {
  const sources = [
    ...templatesFor(project),
    ...(project.kind === 'nextjs' ? [nextConfig(project)] : []),
  ]
  if (project.kind === 'nextjs' && project.isServerless) sources.push(vercelConfig(project))
  const changes = sources.map((template) => writing(project, template))
  const actionOn = (file: RegExp): string | undefined =>
    changes.find((change) => file.test(change.file))?.action
  // A project that is set up, but lacks the sample's workflow and contract, has replaced them.
  const isAdapted =
    actionOn(WORKER) === 'keep' &&
    actionOn(CONTRACT) === 'add_by_hand' &&
    actionOn(SAMPLE) === 'create'
  return [
    ...changes.filter(({ file }) => !(isAdapted && (CONTRACT.test(file) || SAMPLE.test(file)))),
    appending(project, { file: 'AGENTS.md', text: forAgents(project), sign: SKILL }),
  ]
}

function forAgents({ manager }: Project): string {
  const { exec, execQuietly, mpregFolder } = manager
  const reading =
    mpregFolder === undefined
      ? `\`${SKILL}\` in the folder that \`yarn unplug mpreg\` extracts. The index of its manual is \`llms.txt\`.`
      : `\`${mpregFolder}/${SKILL}\`. The index of the installed manual is \`${mpregFolder}/llms.txt\`.`
  return `## MPREG

Background work in this project runs on MPREG. Before you write or change a workflow, read
${reading}
To inspect runs and problems, use \`${exec} mpreg doctor\`, or the MCP server \`${execQuietly} mpreg mcp\`.
`
}

function nextConfig({ hasStableAfter, isServerless }: Project): Template {
  const experiment = isServerless && !hasStableAfter ? ', experimental: { after: true }' : ''
  return {
    file: 'next.config.mjs',
    alternatives: withSourceExtensions('next.config'),
    text: `export default { serverExternalPackages: ['mpreg']${experiment} }\n`,
    sign: 'mpreg',
    addition: `// In the configuration, so that the build holds MPREG only once. Extend the list if you have one:\n${
      /serverExternalPackages.*/.exec(exampleText('next.config.ts'))?.[0]
    }\n`,
  }
}

/** Vercel refuses a project with two of its files, and its scheduler follows no redirect. */
function vercelConfig(project: Project): Template {
  const { basePath, trailingSlash } = project.next
  const path = `${basePath}/mpreg/work${trailingSlash ? '/' : ''}`
  const file = VERCEL_FILES.find((name) => textIn(project, name) !== undefined) ?? 'vercel.json'
  const texts: Record<string, string> = {
    'vercel.json': `${JSON.stringify({ crons: [{ path, schedule: EVERY_MINUTE }] }, null, 2)}\n`,
    'vercel.toml': `[[crons]]\npath = "${path}"\nschedule = "${EVERY_MINUTE}"\n`,
  }
  const inCode = `// In the exported config:\ncrons: [{ path: '${path}', schedule: '${EVERY_MINUTE}' }],\n`
  return { file, text: texts[file] ?? inCode, sign: '/mpreg/work' }
}

/** A file with another extension counts too, because a new one would hide it or be hidden. */
function writing(
  project: Project,
  { addition, additionNeeds = '', alternatives = [], file, sign, text }: Template,
): Change {
  for (const name of [file, ...alternatives]) {
    const present = textIn(project, name)
    if (present === undefined) continue
    if (!present.includes(additionNeeds)) return { action: 'add_by_hand', file: name, text }
    return present.includes(sign)
      ? { action: 'keep', file: name }
      : { action: 'add_by_hand', file: name, text: addition ?? text }
  }
  return { action: 'create', file, text }
}

function appending(project: Project, { file, sign, text }: Template): Change {
  const present = textIn(project, file)
  if (present === undefined) return { action: 'create', file, text }
  if (present.includes(sign)) return { action: 'keep', file }
  if (isUtf16(project, file)) return { action: 'add_by_hand', file, text }
  return { action: 'append', file, text: `${present.endsWith('\n') ? '\n' : '\n\n'}${text}` }
}
