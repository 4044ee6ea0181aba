/** Runs the README's failing call, and the command that explains it, as its reader would. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { PageProject } from './page-project.ts'

/** Ids, times, paths and the widths of columns differ from run to run. */
const shapeOf = (text: string): string =>
  text
    .replace(/file:\S*\/shop\.mts/, 'shop.mts')
    .replace(/[\da-f]{32}|\d{4}-\d\d-\d\d \S+|\d+\.\d+|\d+(?= ms)/g, 'N')
    .replace(/ It usually takes N ms\./, '')
    .replace(/([ ─])\1+/g, '$1')

it("shows the line of the README's failing call", async () => {
  const project = await PageProject.open('README.md', [7400])
  onTestFinished(() => project.close())
  const shop = project.start('node', 'shop.mts')
  const [command = '', ...shown] = project.block('text', 'trace show').split('\n')
  await vi.waitFor(
    async () => {
      const [, id = 'none'] = /([\da-f]{32})\n$/.exec(shop.stdout) ?? []
      const printed = await project.shell(command.replace('$ npx ', '').replace(/[\da-f]{32}/, id))
      expect(shapeOf(printed)).toBe(shapeOf(shown.join('\n')))
    },
    { timeout: 60_000, interval: 2_000 },
  )
})
