/**
 * Mounts the dashboard and its API under a path of another web server.
 *
 * That server is public, and behind a proxy every visitor appears to be local. Every request
 * therefore needs a token or a session, regardless of `monitoring_local_access` and
 * `monitoring_require_token`.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createAccess } from '../access.ts'
import { RequestHolders } from '../holders.ts'
import { refuseEarly } from '../http.ts'
import { createWebApp } from '../web-app.ts'
import { browserPrefix } from './page-files.ts'
import { type ManagementOptions, serveManagement } from './service.ts'

export interface MountPlace {
  /** The path to mount under, such as `/admin`. */
  readonly prefix: string
  /** The port of the web server, or 0 if it has none. */
  readonly port: number
}

export interface MountedDashboard {
  /** Answers a request whose path begins with the prefix. */
  handle(request: IncomingMessage, response: ServerResponse): void
  /** Closes the dashboard's event streams. */
  close(): Promise<void>
}

type MountOptions = Omit<
  ManagementOptions,
  'holders' | 'host' | 'localAccess' | 'port' | 'prefix' | 'requests' | 'tokenRequired'
>

const PUBLIC = {
  host: '0.0.0.0',
  tokenRequired: true,
  localAccess: false,
  isAttached: true,
} as const

export async function createMountedDashboard(
  { port, prefix }: MountPlace,
  options: MountOptions,
): Promise<MountedDashboard> {
  const access = createAccess({ ...options, ...PUBLIC })
  const app = await createWebApp(refuseEarly({ access, cors: false }))
  serveManagement(app, {
    ...options,
    ...PUBLIC,
    prefix,
    port: () => port,
    holders: new RequestHolders(options),
    requests: new Map(),
  })
  app.get('/', (request, reply) => reply.redirect(`${browserPrefix(request, prefix)}/ui/`))
  await app.ready()
  return {
    handle(request, response) {
      const rest = request.url?.slice(prefix.length) ?? ''
      request.url = rest.startsWith('/') ? rest : `/${rest}`
      app.routing(request, response)
    },
    close: () => app.close(),
  }
}
