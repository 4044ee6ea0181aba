/**
 * The dashboard page for other clusters that have problems. It shows what failed, what is being
 * done, and what happens next.
 */
import type { SystemPage, SystemTableRow } from '../../cluster/contract/index.ts'
import { REASONS } from './conditions.ts'
import type { Recovery } from './recovery.ts'

export const recoveryPage: SystemPage = {
  path: 'clusters',
  title: 'Clusters',
  about: 'Other clusters that are in trouble, and what is done about it.',
  tables: [
    {
      type: 'recoveries',
      title: 'Recovery',
      row: 'cluster',
      columns: {
        name: 'The affected cluster, or the address of a node that has never answered',
        state: 'What is wrong with it',
        remedy: 'What is done about it',
        next: 'What comes next',
        node: 'The node that reports it',
        since: 'When it began',
      },
      none: 'No linked cluster has had a fault since the nodes started.',
      explain: {
        kind: 'recovery',
        question: 'What failed, what was tried, and what is next?',
        example: 'beta',
      },
    },
  ],
}

/** The maximum number of recovered clusters to show. */
const RECOVERED_MAX = 20

export function recoveryRows(recoveries: readonly Recovery[]): SystemTableRow[] {
  const present = recoveries.filter(({ judgement }) => judgement.condition !== 'healthy')
  const past = recoveries
    .filter(({ judgement, steps }) => judgement.condition === 'healthy' && steps.length > 0)
    .slice(-RECOVERED_MAX)
  return [
    ...present.map(({ judgement: { condition, doing, next }, since, subject }) => ({
      mark: 'warning' as const,
      name: subject,
      state: REASONS[condition],
      remedy: doing,
      next,
      since,
    })),
    ...past.map(({ since, steps, subject }) => ({
      mark: 'ok' as const,
      name: subject,
      state: steps.at(-1)?.text ?? '',
      remedy: null,
      next: null,
      since,
    })),
  ]
}
