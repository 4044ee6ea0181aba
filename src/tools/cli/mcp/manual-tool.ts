/**
 * The tool that searches the manual. Its text is part of the package, so it is not marked as data.
 */
import * as z from 'zod/v4'
import { ToolFailure } from './failure-text.ts'
import { Manual, type Section } from './manual.ts'
import { type Tool, textInput } from './tool.ts'

const MATCHES = 5
const CHARACTERS_MAX = 16_000

const INPUT = z.strictObject({
  query: textInput('A few words, such as "retry a failed step"').optional(),
  page: textInput('Only this page, such as docs/build/queues.md').optional(),
  offset: z.int().min(0).optional().describe('The number of sections to skip'),
})

export function manualTool(): Tool<typeof INPUT.shape> {
  let manual: Manual | undefined
  return {
    name: 'search_manual',
    title: 'Search the manual',
    description:
      'Searches the manual of the installed release of MPREG, and returns the best sections. Use it before you write code with MPREG, and to look up an option, a setting, an error or the code of a problem. With page and no query, it returns that page; docs/README.md lists all pages. It needs no running node.',
    inputSchema: INPUT,
    annotations: { readOnlyHint: true, openWorldHint: false },
    async answer({ offset = 0, page, query }) {
      manual ??= new Manual()
      const ofPage = manual.page(page ?? 'docs/README.md')
      if (ofPage.length === 0)
        throw new ToolFailure('The manual has no such page. The page docs/README.md lists them.')
      if (query === undefined) return sectionsText(ofPage, offset, ofPage.length)
      const found = manual.search(query).filter((one) => page === undefined || one.page === page)
      return sectionsText(found, offset, MATCHES)
    },
  }
}

function sectionsText(sections: readonly Section[], offset: number, limit: number): string {
  const shown: string[] = []
  let length = 0
  for (const { heading, page, text } of sections.slice(offset, offset + limit)) {
    const section = `# ${heading} (${page})\n\n${text}`
    length += section.length
    if (length > CHARACTERS_MAX && shown.length > 0) break
    shown.push(section)
  }
  if (shown.length === 0)
    return 'No section matches. Try other words, or read the page docs/README.md.'
  const next = offset + shown.length
  if (next < sections.length)
    shown.push(
      `${sections.length - next} more sections follow. To read on, repeat the call with "offset": ${next}.`,
    )
  return shown.join('\n\n')
}
