/**
 * An MPREG node that is a member of a coordination group. It runs from this checkout or from
 * another one.
 */
import { createBenchNode } from '../node.ts'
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
const node = await createBenchNode(
  {
    port: Number(new URL(url).port),
    name: `member-${new URL(url).port}`,
    coordinationMembers: [...urls],
    persistenceConfig: { mode: 'sqlite', dataDir: directory },
  },
  { checkout },
)
await node.start()

const operations = {
  leader: async () =>
    ((await node.call('raft_status')) as { readonly leader: string | null }).leader,
}
export type CoordinationMember = typeof operations
serveRole(operations)
