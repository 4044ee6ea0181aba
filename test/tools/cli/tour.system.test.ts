/**
 * Runs the tour of `npm start` with all nodes in this process. In tour.long.test.ts, each node has
 * its own process.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { tourChapters } from '../../../src/tools/cli/commands.ts'
import {
  TOUR_NODES,
  TOUR_ROLES,
  type TourNode,
  tourSettings,
} from '../../../src/tools/cli/tour/clusters.ts'
import { registerSamples } from '../../../src/tools/cli/tour/sample-functions.ts'
import { Tour, type TourNodes } from '../../../src/tools/cli/tour/tour.ts'
import { createSocketFabric } from '../../../src/tools/testing/index.ts'
import { TOUR_LINES } from './tour-lines.ts'

async function startNoNode(directory: string): Promise<TourNodes & AsyncDisposable> {
  const chapters = await tourChapters()
  const indexOf = (name: TourNode) => TOUR_NODES.indexOf(name)
  const fabric = await createSocketFabric({
    nodes: TOUR_NODES.length,
    start: false,
    settings(index) {
      const name = TOUR_NODES[index] as TourNode
      const seed = TOUR_ROLES[name].seeds.find((other) => fabric.live.includes(indexOf(other)))
      return {
        ...tourSettings(name, directory, chapters),
        peers: seed === undefined ? [] : [fabric.url(indexOf(seed))],
      }
    },
    prepare: (node, index) => registerSamples(node, TOUR_NODES[index] as TourNode),
  })
  return {
    async start(name) {
      await fabric.start(indexOf(name))
      return { url: fabric.url(indexOf(name)), monitoringUrl: null }
    },
    kill: (name) => fabric.crash(indexOf(name)),
    leave: (name) => fabric.stop(indexOf(name)),
    urlOf: (name) => fabric.url(indexOf(name)),
    [Symbol.asyncDispose]: () => fabric.close(),
  }
}

it('npm start gives a tour of a node, during which two nodes are lost', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-tour-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  await using nodes = await startNoNode(directory)
  const printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  onTestFinished(() => printed.mockRestore())
  await new Tour(nodes, await tourChapters(), new AbortController().signal).run()
  const text = printed.mock.calls.map(([chunk]) => String(chunk)).join('')
  for (const line of TOUR_LINES) expect(text).toMatch(line)
  expect(text).toContain(`export MPREG_URL=${nodes.urlOf('front')}`)
})
