/** What several of these incidents share. */
import { createServer, type ServerResponse } from 'node:http'
import type { ProgramPlan, Role } from '../harness/scenario.ts'

export const REQUESTS_TO_A_HOST = /requests to (?:\w+ at )?127\.0\.0\.1:\d+/i

/** Starts runs at a rate, and waits for each result, as the series `runs`. */
export function starter(workflow: string, perSecond: number): ProgramPlan {
  return {
    async run(role) {
      const client = await role.connectCluster()
      role.repeat('runs', perSecond, async (no) =>
        (await client.workflows.start(workflow, no)).result(),
      )
    },
  }
}

/** Another party's service, on the port that all processes know. */
export function provider(answer: (response: ServerResponse, role: Role) => unknown): ProgramPlan {
  return {
    run(role) {
      createServer((_, response) => answer(response, role)).listen(role.httpPort, '127.0.0.1')
    },
  }
}

export async function ask(port: number): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}/v1/answers`, { method: 'POST' })
  const text = await response.text()
  if (!response.ok) throw new Error(`the provider has answered with ${response.status}`)
  return text
}
