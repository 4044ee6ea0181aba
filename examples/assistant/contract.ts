/**
 * What the server and the browser offer each other. It gives both their types, and checks input.
 */
import { z } from 'zod'
import { defineContract } from '../../src/client.ts'

const question = z.string().min(1).max(2_000)
const turn = z.object({
  runId: z.string(),
  question,
  answer: z.string().optional(),
  isStopped: z.boolean().optional(),
  hasFailed: z.boolean().optional(),
})
const decision = z.object({ step: z.string(), isApproved: z.boolean() })

export const contract = defineContract({
  functions: {
    'chat.turns': { params: [], returns: z.array(turn) },
    'chat.ask': { params: [question] },
    'chat.stop': { params: [z.string()] },
    'chat.decide': { params: [z.string(), decision] },
  },
  topics: { 'user.*.asked': z.string() },
  workflows: {
    answer: {
      input: z.object({ user: z.string(), question }),
      output: z.string(),
      signals: { approval: decision },
    },
    research: { input: z.string(), result: z.string() },
  },
})

export type Turn = z.infer<typeof turn>

/** A run reports this as its progress while it waits for its user. */
export interface Approval {
  readonly step: string
  readonly order: string
}
