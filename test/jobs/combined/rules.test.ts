/** Tests the check itself, with a history that breaks each of its rules. */
import { describe, expect, it } from 'vitest'
import { History, type Request } from './history.ts'
import { judgeEffects, judgeMissing, owed } from './rules.ts'

const tags = { tenant: 'acme', agent: 'ada' }

/** Two jobs of one key were confirmed, and a worker has handled them in this order. */
function historyOf(handled: readonly number[]): History {
  const history = new History(1, () => 0)
  for (const n of [0, 1])
    history.requests.push({ n, name: 'submit', key: 'k', tags, isConfirmed: true } as Request)
  for (const n of handled) {
    const run = { workflow: 'tasks', run: n, runId: `job-${n}`, runTags: tags }
    history.effects.push({ ...run, item: history.requests[n] as Request, followsRepair: false })
  }
  return history
}

describe('the check of a history', () => {
  it.for([
    ['no fault if all work was done in time', [0, 1], [0, 1], []],
    ['work that was lost', [0], [0], [1]],
    ['work that was done twice', [0, 1, 1], [0, 1, 1], [2]],
    ['work in the wrong order', [1, 0], [1, 0], [3]],
    ['work that was held up until the repair', [0], [0, 1], [4]],
  ] as const)('finds %s', ([, beforeRepair, atEnd, rules]) => {
    const late = owed(historyOf(beforeRepair), 'before repair')
    const history = historyOf(atEnd)
    const violations = [...judgeEffects(history), ...judgeMissing(history, late)]
    expect(violations.map(({ rule }) => rule)).toEqual(rules)
  })
})
