/**
 * One node of the fabric that `npm start` runs, in a process of its own: `node.ts NAME DIRECTORY
 * [SEED_URL]`. Ends with the process that started it.
 */
import { createNode } from '../../node/index.ts'
import { tourChapters } from '../commands.ts'
import { EXIT_FAILURE, report } from '../output/outcome.ts'
import { type TourNode, tourSettings } from './clusters.ts'
import { registerSamples } from './sample-functions.ts'

/** Sent to the parent once the node listens. */
export interface TourNodeReady {
  readonly url: string
  readonly monitoringUrl: string | null
}

/** Short, so that a tour shows in seconds what takes a quiet fabric longer. */
const GOSSIP_INTERVAL_SECONDS = 0.5

const [name, directory, seed] = process.argv.slice(2) as [TourNode, string, string | undefined]
try {
  const settings = {
    ...tourSettings(name, directory, await tourChapters()),
    peers: seed === undefined ? [] : [seed],
    gossipInterval: GOSSIP_INTERVAL_SECONDS,
  }
  // The tour kills nodes on purpose, and the others log that. Their lines are in the dashboard, not
  // between those of the tour.
  const node = await createNode(settings, { logSink: () => {} })
  registerSamples(node, name)
  const stop = () =>
    void node.stop().then(() => {
      if (process.connected) process.disconnect()
    })
  process.once('SIGTERM', stop)
  process.once('disconnect', stop)
  // Ctrl-C reaches the whole process group, but the parent decides when each node stops.
  process.on('SIGINT', () => {})
  await node.start()
  process.send?.({ url: node.url, monitoringUrl: node.monitoringUrl } satisfies TourNodeReady)
} catch (error) {
  report(error, true)
  process.exit(EXIT_FAILURE)
}
