/**
 * Runs generated workflows, in PostgreSQL if a URL follows their number. It uses the sources,
 * because the faults are injected into classes that the package does not export.
 */
import { CASE_SIZE, checkSeed } from '../../jobs/workflows/generated/explore.ts'
import { inPostgres, inSqlite } from '../../jobs/workflows/generated/worlds.ts'
// A node requires this module on demand, and Deno can require only sources that it has imported.
import '../../../src/node/host/fabric/routing.ts'

/** The cases mostly wait for real time to pass. */
const LANES = 3

const [count, url] = process.argv.slice(2)
const open = url === undefined ? inSqlite : inPostgres(url)
let [seed, left, checked] = [0, Number(count), 0]
async function lane(): Promise<void> {
  while (left > 0) {
    const programs = Math.min(left, CASE_SIZE)
    left -= programs
    await checkSeed(open, ++seed, programs)
    checked += programs
  }
}
await Promise.all(Array.from({ length: LANES }, lane))
process.stdout.write(`${checked} programs\n`, () => process.exit())
