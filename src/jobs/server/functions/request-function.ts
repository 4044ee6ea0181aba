/** The function with which a caller sends a request to a run, and reads its outcome. */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { encodeJson, RawJson } from '../../../core/wire/index.ts'
import { JOB_RESULT_CHARACTERS_MAX, REQUEST_NAME_CHARACTERS_MAX } from '../../wire/index.ts'
import { isMessageId } from '../front/config.ts'
import { JobArgumentError, JobMovingError } from '../front/jobs/job-errors.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import { outcomeOf, outcomeOrLoss, sendRequest } from '../jobs/run-answers.ts'
import type { QueueAccess } from '../serving/queue-access.ts'
import { operation } from './queue-operation.ts'

export function requestFunction(access: QueueAccess, jobs: NodeJobs): SystemFunction {
  return operation(
    'queue_job_request',
    (given, call) => {
      const {
        checks_loss,
        is_sent,
        job_id: run,
        name,
        queue_name: queueName,
        request_id: id,
      } = given
      const input = encodeJson(given.value)
      const refuse = (argument: string, wanted: string) =>
        new JobArgumentError(queueName, argument, wanted)
      if (name === '' || name.length > REQUEST_NAME_CHARACTERS_MAX)
        throw refuse('the name of a request', `1 to ${REQUEST_NAME_CHARACTERS_MAX} characters`)
      if (!isMessageId(id)) throw refuse('the id of a request', '1 to 128 visible ASCII characters')
      if (input.length > JOB_RESULT_CHARACTERS_MAX)
        throw refuse('a request', `at most ${JOB_RESULT_CHARACTERS_MAX} characters as JSON`)
      const kwargs = { name, request_id: id, value: new RawJson(input), is_sent, checks_loss }
      return jobs.at(given, call, kwargs, async (queue) => {
        const request = { run, name: name.toWellFormed(), id, input }
        const wasMerging = access.isMerging(queue)
        const read = checks_loss ? outcomeOrLoss : outcomeOf
        const report = await (is_sent ? read(queue.jobs, request) : sendRequest(queue, request))
        // A run that is on its way may lack some of its parts.
        const isMissing = report.outcome === 'unknown' || report.outcome === 'unanswered'
        if (isMissing && (wasMerging || access.isMerging(queue)))
          throw new JobMovingError(queueName, run)
        return report
      })
    },
    { raw: true },
  )
}
