/** What a tool of `mpreg mcp` declares, and the part that all tools that read from a node share. */
import type { ToolAnnotations } from '@modelcontextprotocol/server'
import * as z from 'zod/v4'
import type { MonitorClient } from '../monitoring/client.ts'
import { listAt } from '../output/json-value.ts'
import { boundedText, type Reply } from './bounded-text.ts'

export interface Tool<Shape extends z.ZodRawShape = z.ZodRawShape> {
  readonly name: string
  readonly title: string
  /** Tells an agent when to use this tool rather than another. */
  readonly description: string
  readonly inputSchema: z.ZodObject<Shape>
  readonly annotations: ToolAnnotations
  answer(input: z.output<z.ZodObject<Shape>>, call: ToolCall): Promise<string>
}

interface ToolCall {
  readonly findNode: FindNode
  readonly signal: AbortSignal
}

/**
 * Returns a client of a node's monitoring service, or rejects with the reason why there is none.
 */
export type FindNode = () => Promise<MonitorClient>

interface Question<Shape extends z.ZodRawShape> {
  readonly name: string
  readonly title: string
  readonly description: string
  readonly input: Shape
  ask(client: MonitorClient, input: z.output<z.ZodObject<Shape>>): Promise<Reply>
}

/** The answers contain what outsiders have sent to the application, so the world is open. */
export const READS_FABRIC: ToolAnnotations = { readOnlyHint: true, openWorldHint: true }

const TEXT_CHARACTERS_MAX = 2_000

export function textInput(description: string): z.ZodString {
  return z.string().min(1).max(TEXT_CHARACTERS_MAX).describe(description)
}

const GAPS_NOTE =
  'The answer lacks the nodes and times that "gaps" lists. Do not conclude that nothing ran or failed there.'

const SELECTION = {
  part: textInput('Only this part of the answer, as a JSON Pointer such as /job/steps').optional(),
  offset: z.int().min(0).optional().describe('Items or characters to skip in that part'),
}

/** Declares a tool that only reads. Its caller can ask for a part of an answer that was cut. */
export function readingTool<Shape extends z.ZodRawShape>({
  ask,
  input,
  ...declaration
}: Question<Shape>): Tool {
  return {
    ...declaration,
    inputSchema: z.strictObject({ ...input, ...SELECTION }),
    annotations: READS_FABRIC,
    async answer(given, { findNode, signal }) {
      const client = (await findNode()).with({ signal })
      const { data, notes = [] } = await ask(client, given as z.output<z.ZodObject<Shape>>)
      const reply = { data, notes: [...notes, listAt(data, 'gaps').length > 0 && GAPS_NOTE] }
      return boundedText(reply, given as z.output<z.ZodObject<typeof SELECTION>>)
    },
  }
}
