/** A node whose function always fails, with an error of the caller's choice. */
import { memoryOperations } from '../../../bench/memory.ts'
import { roleInput, serveRole } from '../../../bench/role.ts'
import { createNode, type SettingsInput, setAttribute } from '../../../src/index.ts'

// The followed scopes write several lines for each call.
const ignore = (): void => {}
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }
const node = await createNode(roleInput<SettingsInput>(), { logger })
node.register('fail', (word: string) => {
  setAttribute('word', word)
  throw new TypeError(`there is no ${word} here`)
})
await node.start()

const operations = {
  urls: () => ({ url: node.url, monitoringUrl: node.monitoringUrl as string }),
  ...memoryOperations,
}
export type FloodedNode = typeof operations
serveRole(operations)
