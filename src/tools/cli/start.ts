/**
 * `npm start` runs five nodes in three clusters with sample functions, each node in its own process
 * on a real socket. It gives a short tour through one client, and then keeps the nodes running for
 * the user to try.
 */
import { tourChapters } from './commands.ts'
import { EXIT_FAILURE, report } from './output/outcome.ts'
import { showDeepFault } from './tour/deep-fault.ts'
import { TourFabric } from './tour/fabric.ts'
import { Tour } from './tour/tour.ts'

/** Where the shell replaces itself with this process, npm passes on the terminal's Ctrl-C too. */
const SAME_SIGNAL_MS = 500

const fabric = new TourFabric()
const stopping = new AbortController()
const stopped = new Promise<void>((resolve) => {
  let firstMs: number | undefined
  const onSignal = () => {
    firstMs ??= performance.now()
    if (performance.now() - firstMs > SAME_SIGNAL_MS) process.exit(EXIT_FAILURE)
    if (stopping.signal.aborted) return
    stopping.abort()
    void fabric.stop().then(resolve)
  }
  process.on('SIGINT', onSignal)
  process.on('SIGTERM', onSignal)
})

try {
  const { monitoringUrl, url } = await new Tour(fabric, await tourChapters(), stopping.signal).run()
  if (monitoringUrl !== null)
    await showDeepFault({ url, monitoringUrl, token: fabric.token }, stopping.signal)
  await stopped
} catch (error) {
  // Ctrl-C during the tour is not a failure.
  if (stopping.signal.aborted) {
    await stopped
    // Stop again, in case a node was still starting during the first stop.
    await fabric.stop()
  } else {
    await fabric.stop()
    report(error, true)
    process.exitCode = EXIT_FAILURE
  }
}
