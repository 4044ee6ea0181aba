/** `/actions` lists the available actions, so that the dashboard and the CLI can offer them. */
import { managementAnswers } from '../../../../core/wire/index.ts'
import { type ManagementContext, type ManagementRoute, queryTexts } from '../route.ts'

export function actionRoutes({ views }: ManagementContext): ManagementRoute[] {
  return [
    {
      method: 'GET',
      path: '/actions',
      description:
        'The actions that the caller may run on nodes, queues and other subjects. Each is a POST to /mgmt/v1/{subject}/{id}/{name}',
      permission: 'read',
      query: { subject: 'Only actions on this kind of subject; repeatable' },
      answer: managementAnswers['/actions'],
      reply(request) {
        const wanted = queryTexts(request, 'subject')
        const allowed = request.actor?.permissions ?? []
        return {
          actions: views.actions.filter(
            ({ permission, subject }) =>
              allowed.includes(permission) && (wanted.length === 0 || wanted.includes(subject)),
          ),
        }
      },
    },
  ]
}
