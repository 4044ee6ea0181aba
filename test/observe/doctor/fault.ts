/**
 * Tests one fault, starting and ending with a healthy fabric. The doctor must report this fault in
 * time and nothing else, and the command that it suggests must succeed.
 */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { mpreg } from '../../support/run-mpreg.ts'
import { consultUntil, isHealthy } from './doctor.ts'
import type { OperatorFabric, OperatorNode } from './operator-fabric.ts'

export interface Fault {
  /** @returns The monotonic time at which the fault took effect. */
  inject(): Promise<number>
  undo(): Promise<unknown>
  /**
   * The node that the operator queries. It is not the faulty node, which may be unable to respond.
   */
  readonly ask: OperatorNode
  readonly code: string
  readonly node: OperatorNode
  /** The expected subject of the finding. By default, it is the faulty node. */
  readonly subject?: string | RegExp
  readonly remedy: RegExp
  /** Returns the expected output of the suggested command, if that command is not `mpreg`. */
  shows?(): string
}

/**
 * The time limit from the fault until the doctor has reported it. Most faults are found within
 * seconds, which test/cluster/fabric/doctor.test.ts checks in virtual time. Real processes on a
 * busy machine take many times as long.
 */
const FOUND_WITHIN_MS = 60_000
/**
 * The time limit for processes to start, links to be established and routes to return on a busy
 * machine.
 */
const HEALTHY_WITHIN_MS = 60_000

const run = promisify(execFile)

/** @returns A sentence that says how long it took to find the fault. */
export async function prove(
  fabric: OperatorFabric,
  { ask, code, inject, node, remedy, shows, subject, undo }: Fault,
): Promise<string> {
  const { monitoringUrl, url } = fabric.node(ask)
  await consultUntil(monitoringUrl, isHealthy(fabric), HEALTHY_WITHIN_MS)
  const faulty = fabric.node(node).url
  let tookMs = 0
  // Undo the fault even if it is not found, because the next test needs a healthy fabric.
  try {
    const since = await inject()
    const { code: exit, findings } = await consultUntil(
      monitoringUrl,
      (answer) => answer.findings.length > 0,
      FOUND_WITHIN_MS,
    )
    tookMs = performance.now() - since
    const about = subject ?? faulty
    const expected = {
      code,
      node: faulty,
      subject: typeof about === 'string' ? about : expect.stringMatching(about),
      remedy: expect.stringMatching(remedy),
    }
    expect(findings).toMatchObject([expected])
    expect(exit).toBe(1)
    expect(tookMs).toBeLessThan(FOUND_WITHIN_MS)
    const command = findings[0]?.command ?? ''
    const [program, ...words] = command.split(' ')
    if (program === 'mpreg')
      expect(
        await mpreg(words, { MPREG_MONITORING_URL: monitoringUrl, MPREG_URL: url }),
      ).toMatchObject({ code: 0 })
    if (shows !== undefined) expect((await run('sh', ['-c', command])).stdout).toContain(shows())
  } finally {
    await undo()
  }
  await consultUntil(monitoringUrl, isHealthy(fabric), HEALTHY_WITHIN_MS)
  return `${code} found after ${(tookMs / 1000).toFixed(1)} s`
}

/** Repeats `ask` until its result is accepted. */
export async function eventually<T>(
  ask: () => Promise<T>,
  accepts: (answer: T) => boolean,
  limitMs = HEALTHY_WITHIN_MS,
): Promise<T> {
  const deadline = performance.now() + limitMs
  for (;;) {
    const answer = await ask()
    if (accepts(answer)) return answer
    if (performance.now() > deadline)
      throw new Error(`after ${limitMs / 1000} s still ${JSON.stringify(answer)}`)
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}
