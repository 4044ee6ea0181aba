import { expect, it } from 'vitest'
import { degraded, finding } from '../../../../test/support/cause-bench.ts'
import type { Degradation } from '../detectors/degradation.ts'
import { placeOf } from './finding-places.ts'

const NAMES = { clusterId: 'eu', nodeId: 'n' }
const CODE = degraded('call:f', 'time')
const OWN = degraded('call:f', 'own_time')
const NESTED = degraded('call:f', 'time', { isNested: true })
const FAILURES = degraded('call:f', 'failures')
const THROWN = { error: 'TypeError', programmingError: { example: 'TypeError', share: 1 } }
const BUG_ALONE = degraded('call:f', 'failures', THROWN)
const BUG = degraded('call:f', 'failures', { ...THROWN, isOwnPart: true })
const [FIRST, SECOND] = ['eu call', 'eu call second']

/** Returns the places in the last of these intervals. */
function placesAfter(...intervals: Degradation[][]): string[] {
  let earlier: [ReturnType<typeof finding>, Degradation][] = []
  for (const all of intervals)
    earlier = all.map((one) => {
      const sibling = all.find((other) => other !== one)
      return [finding('any', { place: placeOf(one, { earlier, sibling }, NAMES) }), one]
    })
  return earlier.map(([{ place = '' }]) => place)
}

it.each<[string, Degradation[][], string[]]>([
  ['both at once', [[OWN, NESTED]], [FIRST, SECOND]],
  ['slow code, and then a slow child', [[CODE], [OWN, NESTED]], [FIRST, SECOND]],
  ['a slow child, and then slow code', [[NESTED], [OWN, NESTED]], [SECOND, FIRST]],
  ['the child has recovered', [[NESTED], [OWN, NESTED], [CODE]], [SECOND]],
  ['the code has recovered', [[OWN, NESTED], [NESTED]], [SECOND]],
  ['the code is slow again', [[OWN, NESTED], [NESTED], [OWN, NESTED]], [FIRST, SECOND]],
  ['one slowdown that turns out to be nested', [[OWN, NESTED], [NESTED], [CODE]], [SECOND]],
  ['a bug, and then a failing child', [[BUG_ALONE], [BUG, FAILURES]], [FIRST, SECOND]],
  ['a failing child, and then a bug', [[FAILURES], [BUG, FAILURES]], [SECOND, FIRST]],
  ['the bug alone again', [[BUG, FAILURES], [BUG_ALONE]], [FIRST]],
  ['the failing child alone again', [[BUG, FAILURES], [FAILURES]], [SECOND]],
  ['failures whose main error changes', [[FAILURES], [BUG_ALONE]], [FIRST]],
  ['slowness after failures', [[BUG, FAILURES], [CODE]], [FIRST]],
  ['a loss', [[degraded('message:q handle', 'expired')]], ['eu message handle expired']],
  ['the storage of one node', [[degraded('storage:disk', 'time')]], ['n storage']],
  ['a route', [[degraded('route@shop:/buy', 'time')]], ['eu route shop']],
])('keeps the place of each fault: %s', (_, intervals, places) => {
  expect(placesAfter(...intervals)).toEqual(places)
})
