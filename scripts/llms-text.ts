/** Renders llms.txt (https://llmstxt.org/) from the tables in the manual's index. */
import path from 'node:path'
import manifest from '../package.json' with { type: 'json' }

const HEAD = `# MPREG

> ${manifest.description}.

The paths are relative to this file, which an installed package has at \`node_modules/mpreg/llms.txt\`.

## For coding agents

- [Skill](skills/mpreg/SKILL.md): The rules of replay and one correct setup. Read it before you write a workflow.
`

export function llmsText(index: string): string {
  const sections = index.split(/^(?=## )/m).slice(1)
  return [HEAD, ...sections.map(listOf)].join('\n')
}

function listOf(section: string): string {
  const links = section.matchAll(/\[([^\]]+)\]\(([^)]+)\)(?: \| (.+) \|$)?/gm)
  const lines = Array.from(links, ([, title, target = '', question]) => {
    const link = `- [${title}](${path.posix.join('docs', target)})`
    return question === undefined ? link : `${link}: ${question}`
  })
  return `${section.split('\n', 1)[0]}\n\n${lines.join('\n')}\n`
}
