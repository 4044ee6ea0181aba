/** Offers the tools to a client of the Model Context Protocol. */
import { McpServer } from '@modelcontextprotocol/server'
import { serveStdio } from '@modelcontextprotocol/server/stdio'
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
  server.registerTool(name, declaration, async (input, { mcpReq }) => {
    try {
      const text = await answer(input, { findNode, signal: mcpReq.signal })
      return { content: [{ type: 'text', text }] }
    } catch (error) {
      return { content: [{ type: 'text', text: failureText(error) }], isError: true }
    }
  })
}
