/** `/workers` lists the workers that have only the database, with their latest calls. */
import { managementAnswers } from '../../../../core/wire/index.ts'
import type { ManagementContext, ManagementRoute } from '../route.ts'

export function workersRoute({ views }: ManagementContext): ManagementRoute {
  return {
    method: 'GET',
    path: '/workers',
    description: "The serverless workers of this node's database, with their latest calls of work",
    permission: 'read',
    answer: managementAnswers['/workers'],
    reply: () => ({ workers: views.workers?.() ?? [] }),
  }
}
