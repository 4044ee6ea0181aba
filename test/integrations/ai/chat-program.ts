/** A server of chats with storage, which a test kills. Its tools add their names to a file. */
import {
  appendFileSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:http'
import path from 'node:path'
import { tool } from 'ai'
import { z } from 'zod'
import { serveChat } from '../../../src/ai.ts'
import { createNode } from '../../../src/index.ts'
import { realModel } from './real-model.ts'

const [folder = '', port, providerUrl = ''] = process.argv.slice(2)
const fileOf = (name: string) => path.join(folder, name)
const logged = (name: string, result: () => unknown) =>
  tool({
    inputSchema: z.object({}),
    execute() {
      appendFileSync(fileOf('tools'), `${name} `)
      return result()
    },
  })
const waitForGo = () => (existsSync(fileOf('go')) ? 'waited' : new Promise(() => {}))

const node = await createNode({
  port: 0,
  monitoringEnabled: false,
  logLevel: 'ERROR',
  persistenceConfig: { mode: 'sqlite', dataDir: fileOf('data') },
})
serveChat(node, {
  store: {
    load: () =>
      existsSync(fileOf('chat')) ? JSON.parse(readFileSync(fileOf('chat'), 'utf8')) : undefined,
    save(_key, chat) {
      writeFileSync(fileOf('next'), JSON.stringify(chat))
      renameSync(fileOf('next'), fileOf('chat'))
    },
  },
  async answer({ writer }) {
    // This file makes one replay wait for ever.
    if (existsSync(fileOf('hold'))) await new Promise(() => rmSync(fileOf('hold')))
    const noted = (data: string, result: string) => () => {
      writer.write({ type: 'data-note', data })
      return result
    }
    return {
      model: realModel('anthropic', providerUrl),
      timeout: { totalMs: 900_000, stepMs: 800_000 },
      tools: {
        report: logged('report', noted('reported', '🌧"'.repeat(200_000))),
        wait: logged('wait', waitForGo),
        pay: logged('pay', noted('paid', 'receipt')),
        ship: logged('ship', waitForGo),
      },
      toolApproval: {
        pay: () => (existsSync(fileOf('tools')) ? 'denied' : 'user-approval'),
        ship: 'user-approval',
      },
    } as const
  },
})
const server = createServer()
node.attach(server, {
  authenticate: () => ({ id: 'ada', call: ['chat.*'], jobs: ['workflow.chat'] }),
})
await node.start()
server.listen(Number(port), '127.0.0.1', () => console.log('ready'))
