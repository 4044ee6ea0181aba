/**
 * Measures how many problems the detectors report about healthy traffic. Every one is false. Each
 * seed is another fabric, whose detectors begin without baselines.
 *
 *     node test/observe/diagnosis/silence.ts --seeds 5 --hours 200
 */
import { parseArgs } from 'node:util'
import { findingsAbout } from '../../../src/observe/diagnosis/causes/degradation-findings.ts'
import { rootCauses } from '../../../src/observe/diagnosis/causes/root-causes.ts'
import { WorkJudge } from '../../../src/observe/diagnosis/detectors/work-judge.ts'
import { findingId } from '../../../src/observe/diagnosis/problems/problem-id.ts'
import { HealthyTraffic } from './healthy-traffic.ts'

const NAMES = {
  clusterId: 'shop',
  nodeId: 'api-1',
  nodeIdOf: (name: string) => name,
  subscribedPatterns: () => [],
}

/** Returns a line for each problem that began. */
export function falseProblems(seed: number, hours: number): string[] {
  const traffic = new HealthyTraffic(seed)
  const judge = new WorkJudge(traffic.now)
  const lines: string[] = []
  let open = new Set<string>()
  for (let interval = 0; interval < hours * 360; interval++) {
    const { changes, rows, start } = traffic.next()
    for (const change of changes) judge.changed(change)
    const found = [...findingsAbout(judge.judge({ start, rows }), NAMES).keys()]
    const findings = rootCauses(found).map(({ finding }) => finding)
    for (const one of findings) {
      if (open.has(findingId(one))) continue
      lines.push(`seed ${seed}, hour ${(interval / 360).toFixed(2)}: ${one.summary}`)
    }
    open = new Set(findings.map(findingId))
  }
  return lines
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '5' },
      first: { type: 'string', default: '1' },
      hours: { type: 'string', default: '200' },
    },
  })
  const [seeds, hours] = [Number(values.seeds), Number(values.hours)]
  let count = 0
  for (let index = 0; index < seeds; index++) {
    const lines = falseProblems(Number(values.first) + index, hours)
    for (const line of lines) console.log(line)
    count += lines.length
  }
  const cpuSeconds = Math.round(process.cpuUsage().user / 1e6)
  console.log(
    `${count} false problems in ${seeds * hours} hours, ${cpuSeconds} s of processor time`,
  )
}
