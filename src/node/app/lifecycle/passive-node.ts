/**
 * A passive node shows what a database has, and takes no part in its work. The command line starts
 * one in its own process. "The passive node" in src/node/README.md has the rules.
 */
import { randomBytes } from 'node:crypto'
import type { EncryptionOptions } from '../../../jobs/encryption/index.ts'
import { loadPassiveStorage, type PassiveStorageOptions } from '../../storage/index.ts'
import { createNode } from './create-node.ts'

export interface PassiveNodeOptions extends PassiveStorageOptions {
  readonly encryption: EncryptionOptions | undefined
  /** Otherwise the node logs nothing, so that `mpreg logs` has only the lines of others. */
  readonly isVerbose: boolean
}

export interface PassiveNode {
  readonly url: string
  readonly monitoringUrl: string
  /** Both ports admit only this token. */
  readonly token: string
  stop(): Promise<void>
}

/** These actions would change only the passive node, which ends with its command. */
const OWN_SUBJECTS = ['node', 'client', 'token', 'problem']

/** Rejects with `StorageError`, or with `InvalidOptionError` for unusable keys. */
export async function startPassiveNode(options: PassiveNodeOptions): Promise<PassiveNode> {
  const { cluster, encryption, isVerbose, url } = options
  const [token, peerToken] = [randomBytes(32).toString('hex'), randomBytes(32).toString('hex')]
  const passiveStorage = await (await loadPassiveStorage()).openPassiveStorage(options)
  try {
    const node = await createNode(
      {
        ...{ name: 'database', clusterId: cluster, enableDefaultQueue: true },
        persistenceConfig: { mode: 'postgres', postgresUrl: url },
        ...{ host: '127.0.0.1', port: 0, authTokens: { 'command-line': token } },
        ...{ peerAuthTokens: { none: peerToken }, peerAuthToken: peerToken },
        ...{ monitoringPort: 0, monitoringToken: token, monitoringLocalAccess: false },
        ...{ mgmtEnabled: true, mgmtDisabledActions: OWN_SUBJECTS },
        ...{ detectDependencies: false, detectRoutes: false, supervised: false, drainSeconds: 0 },
        logLevel: isVerbose ? 'DEBUG' : 'CRITICAL',
      },
      { passiveStorage, encryption, environment: {} },
    )
    await node.start()
    const [ownUrl, monitoringUrl] = [node.endpoints[0] as string, node.monitoringUrl as string]
    return { url: ownUrl, monitoringUrl, token, stop: () => node.stop() }
  } catch (error) {
    await passiveStorage.close()
    throw error
  }
}
