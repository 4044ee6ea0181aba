import { expect, it } from 'vitest'
import { FollowedJobs } from './followed-jobs.ts'

it('keeps a yes for ten seconds from the question, for that job of that queue', () => {
  let nowMs = 5_000
  const followed = new FollowedJobs({ monotonic: () => nowMs, wall: () => 0 })
  followed.add('imports', 'a', 0)
  expect([followed.has('imports', 'a'), followed.has('mails', 'a')]).toEqual([true, false])
  nowMs = 10_000
  expect(followed.has('imports', 'a')).toBe(false)
})

it('forgets the oldest of more than 1,000 jobs', () => {
  const followed = new FollowedJobs({ monotonic: () => 0, wall: () => 0 })
  for (let n = 0; n <= 1_000; n++) followed.add('imports', `${n}`, 0)
  expect([followed.has('imports', '0'), followed.has('imports', '1')]).toEqual([false, true])
})
