/** `/whoami` identifies the caller, and `/session` exchanges a token for a session cookie. */
import { nodeName } from '../../../../core/telemetry/index.ts'
import { managementAnswers, type Whoami } from '../../../../core/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { queryText, TextAnswer } from '../../route.ts'
import type { Actor } from '../actor.ts'
import type { ManagementContext, ManagementRoute } from '../route.ts'

const HTML_TYPE = 'text/html; charset=utf-8'
const enteredHtml = (page: string): string =>
  `<!doctype html><meta http-equiv="refresh" content="0; url=${page}"><title>MPREG</title><a href="${page}">Dashboard</a>`
const usedHtml = (page: string): string =>
  `<!doctype html><title>MPREG</title><p>This address has been used, or is older than a minute. Run <code>mpreg dashboard</code> again, or <a href="${page}">sign in with the token</a>.`

export function sessionRoutes({
  actors,
  changesEnabled,
  identity,
  views,
}: ManagementContext): ManagementRoute[] {
  function whoami({ csrfToken, name, permissions, role }: Actor): Whoami {
    const { cluster_id, name: given, node_id, version } = identity()
    return {
      actor: name,
      role,
      permissions,
      csrf_token: csrfToken,
      node: { node_id, name: nodeName(given, node_id), cluster_id, version },
      pages: [...views.pages()],
      changes_enabled: changesEnabled,
      can_sign_in: actors.canSignIn,
    }
  }

  return [
    {
      method: 'GET',
      path: '/whoami',
      description: 'The identity and permissions of the caller, according to its token or session',
      permission: 'read',
      answer: managementAnswers['/whoami'],
      reply: ({ actor }) => whoami(actor as Actor),
    },
    {
      method: 'POST',
      path: '/session',
      description:
        'Sign in: a token becomes a cookie that scripts cannot read. Changes then need the csrf_token as X-CSRF-Token',
      permission: null,
      body: { type: 'object', required: ['token'], properties: { token: { type: 'string' } } },
      answer: managementAnswers['/session'],
      async reply({ body, credentials, setCookie }) {
        const token = (body as { readonly token?: unknown } | null | undefined)?.token
        if (typeof token !== 'string' || token === '')
          throw new RequestRefusal(400, 'the body must be {"token": "…"}')
        const { actor, cookie } = await actors.signIn(token, credentials)
        setCookie(cookie)
        return whoami(actor)
      },
    },
    {
      method: 'POST',
      path: '/session/code',
      description:
        'Create a single-use sign-in code for the token of the request. GET /session/enter exchanges it for a session within a minute',
      permission: null,
      answer: managementAnswers['/session/code'],
      async reply({ credentials }) {
        const { code, lifeSeconds } = await actors.codeFor(credentials)
        return { code, life_seconds: lifeSeconds }
      },
    },
    {
      method: 'GET',
      path: '/session/enter',
      description: 'For browsers: signs in with a code, and redirects to the dashboard',
      query: { code: 'Of POST /session/code' },
      permission: null,
      async reply(request) {
        const page = `${request.credentials.prefix}/ui/`
        const entered = await actors.enter(queryText(request, 'code') ?? '', request.credentials)
        if (entered === undefined) return new TextAnswer(401, HTML_TYPE, usedHtml(page))
        request.setCookie(entered.cookie)
        return new TextAnswer(200, HTML_TYPE, enteredHtml(page))
      },
    },
    {
      method: 'DELETE',
      path: '/session',
      description: 'Sign out',
      permission: null,
      async reply({ credentials, setCookie }) {
        setCookie(await actors.signOut(credentials))
        return {}
      },
    },
  ]
}
