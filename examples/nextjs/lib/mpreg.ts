import { createNextNode } from 'mpreg/next'
import { contract } from '../workflows/contract'
import { defineReport } from '../workflows/report'
import { userIdOf } from './mpreg-login'

export const mpreg = createNextNode({
  databaseUrl: process.env.DATABASE_URL,
  contract,
  // A browser may do only what its grant lists.
  async authenticate(login) {
    const id = await userIdOf(login)
    return id ? { id, call: ['report.start'], jobs: ['workflow.report'] } : undefined
  },
  setup: (node) => defineReport(node),
})
