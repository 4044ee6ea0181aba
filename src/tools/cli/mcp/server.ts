/** Offers the tools to a client of the Model Context Protocol. */
import { McpServer } from '@modelcontextprotocol/server'
import { serveStdio } from '@modelcontextprotocol/server/stdio'
import * as z from 'zod/v4'
import { firstLine } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { actionTools } from './action-tools.ts'
import { DATA_RULE } from './data-text.ts'
import { failureText } from './failure-text.ts'
import { manualTool } from './manual-tool.ts'
import { READING_TOOLS } from './reading-tools.ts'
import type { FindNode, Tool } from './tool.ts'

interface ServerOptions {
  readonly version: string
  readonly allowsActions: boolean
  readonly findNode: FindNode
}

const INSTRUCTIONS = `These tools show a running MPREG fabric: its functions, HTTP routes, queues, workflows and their dependencies. To find a fault, call problems, and then investigate the first problem. If none is listed, find the affected name with work, and investigate that. Use search_manual before you write code that uses MPREG. Times are Unix seconds. ${DATA_RULE}`
const ONLY_READS =
  'This server only reads. To change something, give the user the mpreg command to run.'

/** Serves until the client closes standard input. */
export function serve({ allowsActions, findNode, version }: ServerOptions): void {
  const tools = [...READING_TOOLS, manualTool(), ...(allowsActions ? actionTools() : [])]
  const instructions = allowsActions ? INSTRUCTIONS : `${INSTRUCTIONS} ${ONLY_READS}`
  serveStdio(
    () => {
      const server = new McpServer({ name: 'mpreg', version }, { instructions })
      for (const tool of tools) register(server, tool, findNode)
      return server
    },
    { onerror: (error) => notice(`Error: ${firstLine(error)}`) },
  )
}

function register(
  server: McpServer,
  { answer, name, ...declaration }: Tool,
  findNode: FindNode,
): void {
  const inputSchema = z.preprocess(withoutBlanks, declaration.inputSchema)
  server.registerTool(name, { ...declaration, inputSchema }, async (input, { mcpReq }) => {
    try {
      const text = await answer(input, { findNode, signal: mcpReq.signal })
      return { content: [{ type: 'text', text }] }
    } catch (error) {
      return { content: [{ type: 'text', text: failureText(error) }], isError: true }
    }
  })
}

/** Many models fill in every argument, and give null or an empty text for those that they omit. */
function withoutBlanks(given: unknown): unknown {
  if (Array.isArray(given)) return given.filter(isGiven)
  if (typeof given !== 'object' || given === null) return given
  const entries = Object.entries(given).filter(([, value]) => isGiven(value))
  return Object.fromEntries(entries.map(([name, value]) => [name, withoutBlanks(value)]))
}

function isGiven(value: unknown): boolean {
  return value !== null && !(typeof value === 'string' && value.trim() === '')
}
