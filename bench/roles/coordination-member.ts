/**
 * An MPREG node that is a member of a coordination group. It runs from this checkout or from
 * another one.
 */
import { roleInput, serveRole } from '../role.ts'

export interface CoordinationMemberInput {
  /** The folder of the checkout whose sources are run. */
  readonly checkout: string
  readonly url: string
  /** The URLs of all members. */
  readonly urls: readonly string[]
  readonly directory: string
}

const { checkout, directory, url, urls } = roleInput<CoordinationMemberInput>()
const { createNode } = (await import(
  `${checkout}/src/index.ts`
)) as typeof import('../../src/index.ts')
const node = await createNode({
  host: '127.0.0.1',
  port: Number(new URL(url).port),
  name: `member-${new URL(url).port}`,
  coordinationMembers: [...urls],
  persistenceConfig: { mode: 'sqlite', dataDir: directory },
  monitoringEnabled: false,
  logLevel: 'ERROR',
})
await node.start()

const operations = {
  leader: async () =>
    ((await node.call('raft_status')) as { readonly leader: string | null }).leader,
}
export type CoordinationMember = typeof operations
serveRole(operations)
