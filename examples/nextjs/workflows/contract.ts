import { defineContract } from 'mpreg/client'
import { z } from 'zod'

const request = z.object({ pages: z.number().int().min(1).max(100) })

export const contract = defineContract({
  functions: { 'report.start': { params: [request], returns: z.string() } },
  workflows: {
    report: {
      input: request,
      progress: z.object({ done: z.number().int(), total: z.number().int() }),
      result: z.string(),
    },
  },
})
