/** Reads the tags of a job for `canFollow`. They come from its queue, and never from the user. */
import { thrownClassOf } from '../../core/wire/index.ts'
import type { SystemHost } from '../contract/index.ts'
import type { FollowedJob } from './users-api.ts'

/** Resolves with undefined if the job does not exist. */
export type TagReader = (id: string) => Promise<FollowedJob['tags']>

interface Page {
  readonly jobs: readonly Pick<FollowedJob, 'tags'>[]
}

export function tagReader(host: Pick<SystemHost, 'call'>, queue: string): TagReader {
  return async (id) => {
    try {
      const page = await host.call('queue_job_list', { queue_name: queue, query: { id } })
      const [job] = (page as Page).jobs
      return job && (job.tags ?? {})
    } catch (error) {
      if ((thrownClassOf(error) ?? Object(error).name) === 'QueueNotFoundError') return undefined
      throw error
    }
  }
}
