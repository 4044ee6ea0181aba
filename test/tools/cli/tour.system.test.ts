/** Runs the tour of `npm start` up to its last fault, which tour.long.test.ts waits for. */
import { readFileSync } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { tourChapters } from '../../../src/tools/cli/commands.ts'
import { TourFabric } from '../../../src/tools/cli/tour/fabric.ts'
import { Tour } from '../../../src/tools/cli/tour/tour.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { TOUR_LINES } from './tour-lines.ts'

it('npm start gives a tour of a node, during which two nodes are lost', async () => {
  const nodes = new TourFabric()
  onTestFinished(() => nodes.stop())
  const printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  onTestFinished(() => printed.mockRestore())
  await new Tour(nodes, await tourChapters(), new AbortController().signal).run()
  const text = printed.mock.calls.map(([chunk]) => String(chunk)).join('')
  for (const line of TOUR_LINES) expect(text).toMatch(line)
  expect(text).toContain(`export MPREG_URL=${nodes.urlOf('front')}`)

  const guide = readFileSync('docs/operate/troubleshooting.md', 'utf8')
  const [, first = ''] = /`mpreg (monitor [^`]+)`/.exec(guide) ?? []
  expect(text).toContain(`  bin/mpreg ${first}\n`)
  const exported = Array.from(text.matchAll(/^ {2}export (\w+)=(.*)$/gm), (match) => match.slice(1))
  const [, ofRun = ''] = /bin\/mpreg (workflow .*)/.exec(text) ?? []
  for (const command of [first, ofRun])
    expect(await mpreg(command.split(' '), Object.fromEntries(exported))).toMatchObject({ code: 0 })
})
