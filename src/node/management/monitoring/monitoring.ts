/**
 * The monitoring server of a running node. The node takes measurements from start to stop, and
 * serves them over HTTP if it has real sockets.
 */
import type { TLSSocket } from 'node:tls'
import { hostForUrl } from '../../../core/base/index.ts'
import {
  clientCertificateName,
  isWildcardHost,
  loadHttpsTls,
  TrustedProxies,
} from '../../../core/transport/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import {
  createMonitorService,
  type FindHolder,
  type MonitorService,
  type MountedDashboard,
  type MountPlace,
  mountDashboard,
} from '../../../observe/http-api/index.ts'
import {
  claimPort,
  machineViews,
  type NodeHost,
  type RunningFabric,
  releasePort,
  tlsFiles,
} from '../../host/index.ts'
import { pageFolder } from '../common/page-folder.ts'
import { sessionsInDatabase, sessionsInFiles } from '../common/session-stores.ts'
import { createSharedSessions } from '../common/shared-sessions.ts'
import type { NodeMonitoring } from './node-monitoring.ts'

export type MonitoringServer = ReturnType<typeof createMonitoringServer>

/** @param load Resolves with what the routes serve. It is not called before they are needed. */
export function createMonitoringServer(
  { host: node, nodeId }: RunningFabric,
  load: () => Promise<Pick<NodeMonitoring, 'managementViews' | 'views'>>,
  findHolder: FindHolder | undefined,
) {
  const { env, settings } = node
  const host = settings.monitoringHost ?? settings.host
  let claimed: number | undefined
  let service: MonitorService | undefined

  function release(): void {
    if (claimed !== undefined) releasePort(env.log, claimed)
    claimed = undefined
  }

  return {
    /** The server's URL, or null while it is not listening. */
    get url() {
      if (service === undefined) return null
      // Others cannot connect to a wildcard address, so the host of the node's id replaces it.
      const reachable = isWildcardHost(host) ? new URL(nodeId).hostname : hostForUrl(host)
      return `${settings.monitoringTls ? 'https' : 'http'}://${reachable}:${service.port}`
    },

    /** Mounts another instance of the dashboard and its API on the application's web server. */
    async mount(place: MountPlace): Promise<MountedDashboard> {
      const { managementViews, views } = await load()
      return mountDashboard(place, {
        sharedSessions: sessionsOf(node, machineViews.get(settings)?.directory),
        env,
        views: managementViews,
        pageFolder,
        identity: views().identity,
        token: settings.monitoringToken,
        readToken: settings.monitoringReadToken,
        findHolder,
        proxies: new TrustedProxies(settings.trustedProxies),
        allowedOrigins: settings.allowedOrigins,
        ...allowedBy(settings),
      })
    },

    /** Rejects with `MonitorListenError` if the server cannot listen. */
    async start() {
      if (settings.monitoringPort === null && !node.isPassive)
        claimed = await claimPort(env.log, 'monitoring')
      const tls = settings.monitoringTls ? await loadHttpsTls(env, tlsFiles(settings)) : undefined
      const opening = createMonitorService(async () => (await load()).views(), {
        env,
        host,
        port: settings.monitoringPort ?? claimed ?? 0,
        isPortFree: claimed !== undefined,
        cors: settings.monitoringEnableCors,
        token: settings.monitoringToken,
        readToken: settings.monitoringReadToken,
        tokenRequired: settings.monitoringRequireToken,
        allowedOrigins: settings.allowedOrigins,
        localAccess: settings.monitoringLocalAccess,
        findHolder,
        proxies: new TrustedProxies(settings.trustedProxies),
        tls,
        ...(tls && { certificateName: (socket) => clientCertificateName(socket as TLSSocket) }),
        management: {
          sharedSessions: sessionsOf(node),
          views: async () => (await load()).managementViews,
          pageFolder,
          ...allowedBy(settings),
          trustsLocal: settings.development,
        },
      })
      try {
        await opening.start()
      } catch (error) {
        release()
        throw error
      }
      service = opening
      if (claimed === undefined) return
      // The port is reported only once it is bound, because another process may have taken the port
      // that was claimed.
      if (opening.port !== claimed) release()
      try {
        await settings.onMonitoringPortAssigned?.(opening.port)
      } catch (error) {
        env.log
          .scope('fabric.monitoring')
          .error(`on_monitoring_port_assigned failed: ${errorLine(error)}`, error)
      }
    },

    async stop() {
      const closing = service
      service = undefined
      await closing?.stop()
      release()
    },
  }
}

function allowedBy(settings: RunningFabric['host']['settings']) {
  return {
    changesEnabled: settings.mgmtEnabled,
    showsProgress: settings.mgmtShowProgress,
    allowInsecure: settings.mgmtAllowInsecure,
  }
}

/** @param machineDirectory Set if several processes of this machine serve the port. */
function sessionsOf({ env, isPassive, storage }: NodeHost, machineDirectory?: string) {
  if (isPassive) return undefined
  const keys = storage.open()?.cluster?.keys
  if (keys) return createSharedSessions(env.timers, sessionsInDatabase(env.clock, keys))
  if (machineDirectory) return createSharedSessions(env.timers, sessionsInFiles(machineDirectory))
  return undefined
}
