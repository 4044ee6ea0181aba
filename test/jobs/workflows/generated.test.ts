/**
 * A sample of generated programs. generated.system.test.ts continues with the next seeds, and
 * generated.long.test.ts runs many more, also on real storages.
 */
import { describe, expect, it } from 'vitest'
import { problemText } from '../../../src/jobs/client/problem-texts.ts'
import { sampled } from '../../support/sampled.ts'
import { generateCase, printCase, smallerCases } from './generated/cases.ts'
import { CASE_SIZE, checkSeed } from './generated/explore.ts'
import { isRefusedLoser } from './generated/places.ts'
import type { Part } from './generated/programs.ts'
import { runCase } from './generated/trial.ts'
import { simulated } from './generated/worlds.ts'

function step(name: string, ms: number): Part {
  return { kind: 'step', name, work: { ms, failures: 0, isAbortable: true }, retryDelayMs: 0 }
}

describe('generated programs', () => {
  it('end as the interpreter does', async () => {
    for (let seed = 1; seed <= sampled(8); seed++) await checkSeed(simulated, seed)
  })

  it('stay known while the target of a merge restarts', async () => {
    const features = ['stragglers', 'inner-steps'] as const
    const given = generateCase(91, CASE_SIZE, { features })
    expect(given.faults.map(({ kind }) => kind)).toEqual(
      expect.arrayContaining(['restart', 'merge']),
    )
    expect(await runCase(simulated, given)).toEqual([])
  })

  it('continue on an old path that a lost delivery chose, once that path is deployed again', async () => {
    const features = ['checkpoints', 'rolling-removal', 'inner-steps'] as const
    const given = generateCase(2_013_306, CASE_SIZE, { features })
    expect(given.faults.map(({ kind }) => kind)).toEqual(expect.arrayContaining(['freeze', 'roll']))
    expect(await runCase(simulated, given)).toEqual([])
  })

  it('get the stored outcome of a step that a late cancellation makes them ask for later', async () => {
    const waitThen = (signal: string, cleanup: Part): Part => {
      const wait: Part = { kind: 'wait', name: signal, signals: [signal] }
      return { kind: 'finally', name: `after ${signal}`, parts: [wait, cleanup] }
    }
    // The deadline passes during 'tidy', after the function has returned. In the replay, 'last'
    // rejects, and 'undo' keeps the wait for 'stop' open, so that 'tidy' is asked for after it.
    const parts: Part[] = [
      { kind: 'catch', name: 'winner', parts: [step('last', 10), step('undo', 10)] },
      waitThen('go', waitThen('stop', step('tidy', 2_000))),
    ]
    const part: Part = { kind: 'race', name: 'race', parts }
    const programs = [{ part, timeoutMs: 500, number: 0, startMs: 0, events: [], isForced: false }]
    expect(await runCase(simulated, { seed: 1, features: [], faults: [], programs })).toEqual([])
  })

  it('begin an aborted step again if a late cancellation makes it a part of the cleanup', async () => {
    const ignored: Part = { kind: 'allSettled', name: 'ignored', parts: [step('last', 10)] }
    const lost: Part = {
      kind: 'race',
      name: 'race',
      parts: [{ kind: 'nothing', name: 'winner' }, step('loser', 10)],
    }
    const part: Part = { kind: 'sequence', name: 'all', parts: [ignored, lost] }
    const program = { part, isCancelledLast: true, number: 0, startMs: 0, events: [] }
    const programs = [{ ...program, isForced: false }]
    expect(await runCase(simulated, { seed: 1, features: [], faults: [], programs })).toEqual([])
  })

  it('may fail for a signal that the loser of a race has taken, but not for any other', async () => {
    const wait = (name: string): Part => ({ kind: 'wait', name, signals: ['go'] })
    const race: Part = { kind: 'race', name: 'race', parts: [wait('early'), step('winner', 10)] }
    const parts = [race, step('between', 500), wait('late')]
    const part: Part = { kind: 'sequence', name: 'all', parts }
    const events = [{ atMs: 200, signal: 'go' }]
    const programs = [{ part, events, number: 0, startMs: 0, isForced: false }]
    expect(await runCase(simulated, { seed: 1, features: [], faults: [], programs })).toEqual([])
    const refuses = (name: string) =>
      isRefusedLoser(part, problemText('signal is unheard', name, 'go', 'x'))
    expect(['early', 'late'].map(refuses)).toEqual([true, false])
  })

  const rivals: Record<string, Part> = {
    wait: { kind: 'wait', name: 'rival', signals: ['go'] },
    cleanup: {
      kind: 'finally',
      name: 'loser',
      parts: [
        { kind: 'wait', name: 'rival', signals: ['go'] },
        { kind: 'wait', name: 'cleanup', signals: ['stop'], timeoutMs: 0 },
      ],
    },
  }
  it.each(Object.entries(rivals))(
    'take back the %s of a loser if a late signal reopens the wait that has won',
    async (_, rival) => {
      const poll: Part = { kind: 'wait', name: 'poll', signals: ['late'], timeoutMs: 0 }
      const part: Part = { kind: 'branches', name: 'race', parts: [poll, rival] }
      // The worker's first two writes are answered late, and the signal comes during the second.
      const faults = [0, 1].flatMap((index) =>
        [0, 100].map((atMs) => ({ kind: 'late', atMs, index, fun: 'step' }) as const),
      )
      const events = [{ atMs: 4_000, signal: 'late' }]
      const programs = [{ part, events, number: 0, startMs: 10, isForced: false }]
      expect(await runCase(simulated, { seed: 1, features: [], faults, programs })).toEqual([])
    },
  )

  it('shrink to a small program that is printed as TypeScript', () => {
    const hasChild = (given: Parameters<typeof printCase>[0]) =>
      printCase(given).includes('run.child')
    let smallest = generateCase(2, CASE_SIZE, { features: [] })
    for (
      let next = smallerCases(smallest).find(hasChild);
      next;
      next = smallerCases(next).find(hasChild)
    )
      smallest = next
    expect(printCase(smallest)).toMatch(
      /^\/\/ run-\d+ .*\nnode.workflow\('generated', async \(run\) => run.child\("s\d+", .*\n.* faults: \[\]$/,
    )
  })
})
