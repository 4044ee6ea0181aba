/** Connects the official client of the Model Context Protocol to `mpreg mcp`, as an agent does. */
import { fileURLToPath } from 'node:url'
import { Client } from '@modelcontextprotocol/client'
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio'
import { BLANKED } from './run-mpreg.ts'

export interface ToolResult {
  readonly isError: boolean
  readonly text: string
  /** The text outside the element that marks data. */
  readonly advice: string
  // biome-ignore lint/suspicious/noExplicitAny: tests look into answers of every shape
  readonly data: any
}

export interface Agent {
  readonly client: Client
  call(name: string, input?: Record<string, unknown>): Promise<ToolResult>
}

const DATA = /^<untrusted-data>\n(.*)\n<\/untrusted-data>$/m

export async function connectAgent(
  flags: readonly string[],
  env: Record<string, string> = {},
  executable = fileURLToPath(new URL('../../bin/mpreg', import.meta.url)),
): Promise<Agent> {
  const client = new Client({ name: 'test', version: '1' })
  await client.connect(
    new StdioClientTransport({
      command: process.execPath,
      args: [executable, 'mcp', ...flags],
      env: { ...(process.env as Record<string, string>), ...BLANKED, ...env },
    }),
  )
  return {
    client,
    async call(name, input = {}) {
      const { content, isError = false } = await client.callTool({ name, arguments: input })
      const text = content.map((part) => (part.type === 'text' ? part.text : '')).join('')
      const [, json = 'null'] = DATA.exec(text) ?? []
      return { isError, text, advice: text.replace(DATA, ''), data: JSON.parse(json) }
    },
  }
}
