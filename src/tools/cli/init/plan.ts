/** Decides what `mpreg init` does to each file of a project. It changes nothing itself. */
import { isUtf16, type Project, textIn } from './project.ts'
import { exampleText, SOURCE_EXTENSIONS, type Template, templatesFor } from './templates.ts'

export type Change =
  | { readonly action: 'create' | 'append'; readonly file: string; readonly text: string }
  /** The file exists, and its owner has to add the text. */
  | { readonly action: 'add_by_hand'; readonly file: string; readonly text: string }
  | { readonly action: 'keep'; readonly file: string }

const WORKER = /workflows\/worker\./
const CONTRACT = /workflows\/contract\./
const SAMPLE = /\/report[./]/
const SKILL = 'node_modules/mpreg/skills/mpreg/SKILL.md'
const FOR_AGENTS = `## MPREG

Background work in this project runs on MPREG. Before you write or change a workflow, read
\`${SKILL}\`. The index of the installed manual is \`node_modules/mpreg/llms.txt\`.
To inspect runs and problems, use \`npx mpreg doctor\`, or the MCP server \`npx --no mpreg mcp\`.
`

export function planFor(project: Project): Change[] {
  const sources = [...templatesFor(project), ...(project.kind === 'nextjs' ? [nextConfig()] : [])]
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
    appending(project, { file: 'AGENTS.md', text: FOR_AGENTS, sign: SKILL }),
  ]
}

function nextConfig(): Template {
  return {
    file: 'next.config.mjs',
    text: "export default { serverExternalPackages: ['mpreg'] }\n",
    sign: 'mpreg',
    addition: `// In the configuration, so that the build holds MPREG only once:\n${
      /serverExternalPackages.*/.exec(exampleText('next.config.ts'))?.[0]
    }\n`,
  }
}

/** A file with another extension counts too, because a new one would hide it or be hidden. */
function writing(project: Project, { addition, file, sign, text }: Template): Change {
  const stem = file.replace(/\.\w+$/, '')
  for (const name of [file, ...SOURCE_EXTENSIONS.map((extension) => stem + extension)]) {
    const present = textIn(project, name)
    if (present === undefined) continue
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
