import { expect, it } from 'vitest'
import { finding } from '../../../../test/support/cause-bench.ts'
import { type Finding, faults } from '../../../core/telemetry/index.ts'
import { HTTP_CLIENTS, quietPrograms } from './quiet-programs.ts'

const from = (program: string, share = 1, of = 'programs') => ({
  parts: [{ of, effect: faults.quiet(program), share }],
})
const stopped = (subject: string, more: Partial<Finding>) =>
  finding('work_stopped', { subject, since: 100, ...more })

it.each<[Partial<Finding>, number]>([
  [{ since: 70, ...from('web', 0.5) }, 1],
  [{ since: 69 }, 0],
  [from('web', 0.49), 0],
  [from('web', 1, 'callers'), 0],
  [from('cron'), 0],
  [{ minor: true }, 0],
  [{ subject: 'f' }, 0],
])('needs a second piece of work of the same sender: %j makes %i problems', (second, count) => {
  const all = [stopped('f', from('web')), stopped('g', { ...from('web'), ...second })]
  expect(quietPrograms(all)).toHaveLength(count)
})

it('groups no work whose sender is unknown', () => {
  expect(quietPrograms([stopped('f', {}), stopped('g', {})])).toEqual([])
})

it.each([
  [
    'web',
    'A deploy.',
    /from web has stopped, for all of f, g at the same time\. A deploy\.$/,
    /web is running/,
  ],
  [HTTP_CLIENTS, '', /from HTTP clients has .* time\.$/, /HTTP clients can reach the application/],
])('says what to check if %s has stopped', (program, afterChange, summary, remedy) => {
  const work = { kind: 'call', name: 'g' }
  const first = stopped('g', { ...from(program), since: 90, afterChange: 'A deploy.', work })
  expect(quietPrograms([first, stopped('f', { ...from(program), afterChange })])).toMatchObject([
    {
      minor: true,
      since: 90,
      work,
      summary: expect.stringMatching(summary),
      remedy: expect.stringMatching(remedy),
    },
  ])
})
