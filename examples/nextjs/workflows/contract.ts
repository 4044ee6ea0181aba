import { defineContract } from 'mpreg/client'
import { z } from 'zod'

const request = z.object({ pages: z.int().min(1).max(100) })

export const contract = defineContract({
  functions: { 'report.start': { params: [request], returns: z.string() } },
  workflows: {
    report: {
      input: request,
      progress: z.object({ done: z.int(), total: z.int() }),
      result: z.string(),
    },
  },
})
