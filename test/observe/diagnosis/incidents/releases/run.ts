/**
 * Rolls releases out over three real replicas, and compares the verdict of `mpreg release check`
 * with the truth.
 *
 *     node test/observe/diagnosis/incidents/releases/run.ts [NAME…] [--parallel N] [--verbose]
 *
 * The exit code is 0 if every bad release is called bad, and every harmless one good.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { NEW_RELEASE } from '../harness/parts.ts'
import { Stage } from '../harness/stage.ts'
import * as bad from './bad.ts'
import * as harmless from './harmless.ts'
import type { Release } from './shop.ts'

const HEALTHY_MS = 50_000
/** A fault that begins before the rollout has this lead. */
const LEAD_MS = 15_000
const VERDICTS = ['good', 'bad', 'usage error', 'could not check', 'not enough traffic']

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { parallel: { type: 'string', default: '7' }, verbose: { type: 'boolean' } },
})

async function rollOut(stage: Stage, { faultBegins }: Release): Promise<void> {
  for (const no of [1, 2, 3]) {
    await stage.start(`app-${no + 3}`, { release: NEW_RELEASE })
    if (no === 1 && faultBegins === 'during') stage.beginFault()
    await stage.stop(`app-${no}`)
  }
}

async function isJudgedRightly(release: Release): Promise<boolean> {
  const stage = new Stage(release)
  try {
    await stage.open()
    await sleep(HEALTHY_MS)
    if (release.faultBegins === 'before') stage.beginFault()
    await sleep(LEAD_MS)
    const startMs = performance.now()
    stage.inBackground(rollOut(stage, release))
    const words = ['release', 'check', NEW_RELEASE, '--wait', `${release.waitSeconds}`]
    const { code, output, progress } = await stage.runOnDatabase(words)
    const seconds = Math.round((performance.now() - startMs) / 1000)
    const isRight = code === Number(release.isBad)
    const verdict = `${VERDICTS[code]} after ${seconds} s`
    console.log(`${isRight ? 'right' : 'WRONG'}  ${release.name}: ${verdict}`)
    console.log(values.verbose || !isRight ? progress + output : `  ${output.split('\n')[0]}`)
    return isRight
  } catch (error) {
    console.log(`FAILED ${release.name}: ${error}`)
    return false
  } finally {
    await stage.close()
  }
}

const all: Release[] = [...Object.values(harmless), ...Object.values(bad)]
const unknown = positionals.find((word) => !all.some(({ name }) => name === word))
if (unknown !== undefined || !/^[1-9]\d*$/.test(values.parallel)) {
  console.error(`Give --parallel a count, and any of ${all.map(({ name }) => name).join(', ')}`)
  process.exit(2)
}
// A regular exit removes the temporary folders. The children end when their channel closes.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const chosen =
  positionals.length === 0
    ? all
    : positionals.flatMap((word) => all.filter(({ name }) => name === word))
const waiting = chosen.values()
let right = 0
await Promise.all(
  Array.from({ length: Number(values.parallel) }, async () => {
    for (const release of waiting) if (await isJudgedRightly(release)) right++
  }),
)
console.log(`${right} of ${chosen.length} right, in ${Math.round(process.uptime())} s`)
process.exitCode = right === chosen.length ? 0 : 1
