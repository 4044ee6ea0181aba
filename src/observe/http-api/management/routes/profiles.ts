/** The paths under `/profiles` show operators which code uses a node's processor time or memory. */
import {
  managementAnswers,
  PROFILE_KINDS,
  PROFILE_SECONDS,
  PROFILE_SECONDS_MAX,
} from '../../../../core/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { pathParameter, queryText } from '../../route.ts'
import type { Actor } from '../actor.ts'
import { type ManagementContext, type ManagementRoute, queryNumber, queryWords } from '../route.ts'
import { askerOf } from './node-log.ts'

/** A profile pauses the process and names its files, so an open monitoring port is not enough. */
function refuseStrangers(actor: Actor | undefined): void {
  if (askerOf(actor) === 'anybody')
    throw new RequestRefusal(
      403,
      "a profile needs an operator's token, or a request from the node's own machine",
    )
}

export function profileRoutes({ views }: ManagementContext): ManagementRoute[] {
  return [
    {
      method: 'POST',
      path: '/profiles',
      description: 'Take a profile of a node of this cluster, and answer when it has ended',
      permission: 'read_changes',
      query: {
        node: 'The name or URL of the node; default this one',
        kind: `${PROFILE_KINDS.join(' or ')}; default cpu`,
        seconds: `From 1 to ${PROFILE_SECONDS_MAX}; default ${PROFILE_SECONDS}`,
      },
      answer: managementAnswers['/profiles'],
      async reply(request) {
        refuseStrangers(request.actor)
        const [kind = 'cpu'] = queryWords(request, 'kind', PROFILE_KINDS)
        const seconds = queryNumber(request, 'seconds') ?? PROFILE_SECONDS
        if (seconds < 1 || seconds > PROFILE_SECONDS_MAX)
          throw new RequestRefusal(400, `seconds must be from 1 to ${PROFILE_SECONDS_MAX}`)
        return { profile: await views.profiles.take(queryText(request, 'node'), kind, seconds) }
      },
    },
    {
      method: 'GET',
      path: '/profiles/{id}',
      description: 'A profile that a node of this cluster has kept',
      permission: 'read_changes',
      answer: managementAnswers['/profiles/{id}'],
      async reply(request) {
        refuseStrangers(request.actor)
        const id = pathParameter(request, 'id')
        const profile = await views.profiles.find(id)
        if (profile !== undefined) return { profile }
        throw new RequestRefusal(
          404,
          `no node of this cluster has the profile ${JSON.stringify(id)}. A node keeps only its latest profiles, until it stops`,
        )
      },
    },
  ]
}
