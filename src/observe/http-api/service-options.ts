import type { Socket } from 'node:net'
import type { Env } from '../../core/base/index.ts'
import type { TrustedProxies } from '../../core/transport/index.ts'
import type { FindHolder } from './holders.ts'
import type { PageFolder } from './management/page-files.ts'
import type { SharedSessions } from './management/sessions.ts'
import type { ManagementViews } from './management/views.ts'
import type { MonitorTls } from './web-server.ts'

export interface MonitorServiceOptions {
  readonly env: Env
  readonly host: string
  /** The port to listen on. With 0, the operating system chooses one. */
  readonly port: number
  /**
   * Set this if `port` is only a default. If that port is in use, the operating system then chooses
   * another.
   */
  readonly isPortFree?: boolean
  /** Whether to send CORS headers, which let web pages of other origins read the responses. */
  readonly cors: boolean
  readonly token: string | null
  /** The read-only token, or null if there is none. */
  readonly readToken?: string | null
  /**
   * Whether tokens are required. If false, anyone who can reach the port can read and change the
   * node.
   */
  readonly tokenRequired: boolean
  /** The web origins that get the same access as local applications. */
  readonly allowedOrigins: readonly string[]
  /** Whether local applications may read without a token. Default: true. */
  readonly localAccess?: boolean
  /**
   * Looks up named tokens, which are accepted in addition to `token` and `readToken`. If it is
   * absent, only those two are accepted.
   */
  readonly findHolder?: FindHolder | undefined
  /** The reverse proxies whose headers are believed. Default: none. */
  readonly proxies?: TrustedProxies
  /** The TLS configuration. If it is absent, the service uses plain HTTP. */
  readonly tls?: MonitorTls | undefined
  /** Returns the name in a client's verified TLS certificate. */
  readonly certificateName?: ((socket: Socket) => string | undefined) | undefined
  /**
   * Enables the fabric-wide management API at `/mgmt/v1` and the dashboard at `/ui/`. By default,
   * neither is served.
   */
  readonly management?: ManagementServing
}

export interface ManagementServing {
  readonly views: Lazy<ManagementViews>
  readonly pageFolder: PageFolder
  readonly sharedSessions?: SharedSessions | undefined
  /** Whether to serve the commands that change nodes. */
  readonly changesEnabled: boolean
  /** The value of the `mgmt_show_progress` setting. */
  readonly showsProgress?: boolean | undefined
  /** Whether to accept credentials for changes from other machines over plain HTTP. */
  readonly allowInsecure: boolean
  /** Whether local applications may make those changes without a token. */
  readonly trustsLocal?: boolean
}

/** The views, or a function that loads them. Requests wait for it. */
export type Lazy<Views> = Views | (() => Promise<Views>)
