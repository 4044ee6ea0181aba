/**
 * What the server and the browser offer each other. It gives both their types, and checks input.
 */
import { z } from 'zod'
import { defineContract } from '../../src/client.ts'

const FILE_BYTES_MAX = 1_000_000

const bytes = z.instanceof(Uint8Array).refine(({ length }) => length <= FILE_BYTES_MAX)
const document = z.object({ runId: z.string(), name: z.string() })
const progress = z.discriminatedUnion('stage', [
  z.object({ stage: z.literal('reading'), done: z.int(), pages: z.int() }),
  z.object({ stage: z.literal('approval'), words: z.int() }),
  z.object({ stage: z.literal('mailing') }),
])

export const contract = defineContract({
  richValues: true,
  functions: {
    'documents.list': { params: [], returns: z.array(document) },
    'documents.upload': { params: [z.string().max(200), bytes] },
    'documents.decide': { params: [z.string(), z.boolean()] },
  },
  topics: { 'user.*.uploaded': document },
  queues: {
    pages: { payload: z.object({ file: z.string(), page: z.int() }), result: z.string() },
  },
  workflows: {
    document: {
      input: z.object({ owner: z.string(), name: z.string(), file: z.string() }),
      result: z.enum(['mailed', 'rejected', 'expired']),
      progress,
      signals: { approval: z.boolean() },
    },
  },
})

export type Document = z.infer<typeof document>
