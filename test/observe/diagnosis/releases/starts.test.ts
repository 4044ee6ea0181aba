import { expect, it } from 'vitest'
import {
  type NodeRow,
  type Problem,
  RELEASE_CHECK_DEFAULTS,
  type WorkChange,
} from '../../../../src/core/wire/index.ts'
import { judgeRelease } from '../../../../src/observe/diagnosis/index.ts'
import { SeenStarts } from '../../../../src/tools/cli/work/seen-starts.ts'

/** Returns the state after each start of replicas that are all named `shop`. */
async function statesOfNamesakes(
  replicas: number,
  starts: number,
  { areStopped = false, problems = [] as Problem[] } = {},
): Promise<string[]> {
  const seen = new SeenStarts()
  const changes: WorkChange[] = []
  const states: string[] = []
  for (let started = 1; started <= starts; started++) {
    const labels = { node: 'shop', release: 'r2' }
    changes.push({ at: 100 + started, kind: 'release', summary: 'shop started', labels })
    const startedAt = 100 + started - replicas
    if (areStopped && started > replicas)
      changes.push({ at: 100 + started, kind: 'stop', summary: 'stopped', labels, startedAt })
    const asked = Math.min(started, replicas)
    const nodes = Array(asked).fill({
      name: 'shop',
      node_id: 'ws://shop',
      release: 'r2',
      status: 'healthy',
    } as NodeRow)
    const history = { from: 0, startedAt: 101, until: 120, rows: [], changes }
    const facts = { history, nodes, problems, asked, answered: asked }
    const verdict = await judgeRelease({ release: 'r2', ...RELEASE_CHECK_DEFAULTS }, facts)
    states.push(seen.judge({ ...verdict, investigation: null }).state)
  }
  return states
}

it('does not take replicas that share a name for one that keeps restarting', async () => {
  expect(await statesOfNamesakes(6, 6)).toEqual(Array(6).fill('warming_up'))
})

it('calls a release bad at the third restart among replicas that share a name', async () => {
  expect((await statesOfNamesakes(6, 9)).indexOf('bad')).toBe(8)
})

it.each([1, 6])('does not count clean restarts of %i replicas as crashes', async (replicas) => {
  const states = await statesOfNamesakes(replicas, 18, { areStopped: true })
  expect(states).toEqual(Array(18).fill('warming_up'))
})

it.each([
  ['keeps crashing', 'bad'],
  ['is restarted again and again', 'warming_up'],
])('judges a release whose node %s, as the doctor says', async (words, state) => {
  const found = { code: 'node_restarting', severity: 'warning', since: 110, subject: 'ws://shop' }
  const problems = [{ ...found, summary: `Node ws://shop ${words}: within 1 min` } as Problem]
  expect(await statesOfNamesakes(1, 1, { problems })).toEqual([state])
})
