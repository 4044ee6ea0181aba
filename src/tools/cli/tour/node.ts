/**
 * Runs one node of the `npm start` fabric in its own process, and exits when the parent process
 * does. Usage: `node.ts NAME DIRECTORY [SEED_URL]`, with the token in MPREG_MONITORING_TOKEN.
 */
import { createNode } from '../../../node/app/index.ts'
import { tourChapters } from '../commands.ts'
import { EXIT_FAILURE, report } from '../output/outcome.ts'
import { type TourNode, tourSettings } from './clusters.ts'
import { registerSamples } from './sample-functions.ts'

/** The message that is sent to the parent process once the node is listening. */
export interface TourNodeReady {
  readonly url: string
  readonly monitoringUrl: string | null
}

/**
 * The interval is short so that the tour can show within seconds what would take longer in an idle
 * fabric.
 */
const GOSSIP_INTERVAL_SECONDS = 0.5

const [name, directory, seed] = process.argv.slice(2) as [TourNode, string, string | undefined]
try {
  const settings = {
    ...tourSettings(name, directory, await tourChapters()),
    peers: seed === undefined ? [] : [seed],
    monitoringToken: process.env.MPREG_MONITORING_TOKEN ?? null,
    gossipInterval: GOSSIP_INTERVAL_SECONDS,
  }
  // The tour kills nodes on purpose, and the other nodes log that. Keep their log lines out of the
  // tour's output; they are still visible in the dashboard.
  const node = await createNode(settings, { logSink: () => {} })
  registerSamples(node, name)
  const stop = () =>
    void node.stop().then(() => {
      if (process.connected) process.disconnect?.()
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
