/** The long errors and warnings of workers, consumers and transactions. */
import { JOB_RESULT_CHARACTERS_MAX, JOB_STEPS_MAX } from '../wire/browser.ts'

const TEXTS = {
  'result is not JSON': (step: string, why: string) =>
    `the result of step '${step}' cannot be stored (${why}): return plain data`,
  'result is a generator': (step: string) =>
    `step '${step}' returned a generator, whose code never runs: to stream, use an async function that calls output.write(chunk)`,
  'result is too large': (step: string, length: number) =>
    `the result of step '${step}' has ${length} characters as JSON, and the limit is ${JOB_RESULT_CHARACTERS_MAX}: return a reference to the data instead`,
  'run is too large': (limit: number) =>
    `the run exceeds the limit of ${limit} stored characters in its results and signals: return references to the data in a new run`,
  'step is refused': (why: string) =>
    `the queue has refused to store a step (${why}): remove the cause`,
  'sleep needs a time': (given: string) =>
    `sleep takes a name and then milliseconds or a Date, as in sleep('pause', 5000), got ${given}. For a stored time, pass { until } with Unix milliseconds or a string such as '2030-01-31T09:00:00Z'`,
  'race needs an object of functions': () =>
    "race takes an object with a function for each branch, as in race({ paid: (branch) => branch.waitFor('paid') })",
  'step needs a name': (limit: number) =>
    `a step needs a name of 1 to ${limit} characters before its other arguments: correct the call`,
  'name of a signal is too long': (length: number, limit: number) =>
    `the name of a signal may have ${limit} characters, and this one has ${length}`,
  'continueAsNew is not returned': () =>
    'the function continued after it called continueAsNew: write return run.continueAsNew(input)',
  'two steps have one name': (name: string, kind: string) =>
    `the run has two steps named '${name}': give each its own name, such as '${name}-2'${kind === 'wait' ? " in the option 'step'" : ''}`,
  'step has another kind': (name: string, stored: string, kind: string) =>
    `step '${name}' was stored as a ${stored} and is now a ${kind}: rename the new step`,
  'run has too many steps': (name: string, limit: number) =>
    `step '${name}' exceeds the limit of ${JOB_STEPS_MAX} steps or ${limit} stored characters for one run: continue with run.continueAsNew before that`,
  'run stays suspended': (run: string, why: string) =>
    `run ${run} stays suspended, although its function has continued: ${why}`,
  'next input is too large': (length: number) =>
    `the input of continueAsNew has ${length} characters as JSON, and the limit is ${JOB_RESULT_CHARACTERS_MAX}: pass a reference to the data instead`,
  'run crashes its workers': (run: string, crashes: number) =>
    `run ${run} has lost its worker ${crashes} times in a row without storing a step, also when it ran alone. Its next step probably crashes or blocks the process: correct that, and then retry the run`,
  'record is lost': (step: string) =>
    `the record of step '${step}' was not found again: rename the step`,
  'signal does not fit': (step: string, why: string) =>
    `the wait '${step}' has a stored signal that the contract refuses (${why}). The run keeps it: deploy a contract that accepts it, and retry the run. To go on without it, fork the run from this wait`,
  'signal is unheard': (step: string, signal: string, later: string | undefined) =>
    `the wait '${step}' has taken the signal '${signal}', but seems to have lost a race, so ${later === undefined ? 'the next generation of the run' : `the wait '${later}'`} would miss that signal. The run keeps it. Begin '${step}' in a branch of run.race, or await its promise instead of waiting again`,
  'retryDelayMs has thrown': (step: string, why: string) =>
    `retryDelayMs of step '${step}' has thrown (${why}): correct it`,
  'retryDelayMs is invalid': (step: string, given: string) =>
    `retryDelayMs of step '${step}' returned ${given}: return milliseconds or false`,
  'other side': () => 'its steps may be those of the other side',
  'step is missing': (step: string) => `this code has not come to its stored step '${step}'`,
  'worker was interrupted': (step: string) =>
    `its last worker was interrupted, perhaps in another step than '${step}'`,
  'backoff is invalid': (given: string) =>
    `backoff must return a non-negative number of seconds, false or undefined, got ${given}`,
  'result of the job is too large': (length: number) =>
    `the result of the job has ${length} characters as JSON, and the limit is ${JOB_RESULT_CHARACTERS_MAX}: return a reference to the data instead`,
  'message.results is too large': (length: number) =>
    `the results of the job's dependencies have ${length} characters, too many for message.results: read them with message.dependencies({ offset, limit })`,
  'only a job has output': (id: string) =>
    `message ${id} is not a job, so it has no output: use submit instead of send`,
  'message is not extended': (queue: string, id: string, why: string) =>
    `queue ${queue} did not extend message ${id}, and the consumer will retry: ${why}`,
  'progress is not stored': (queue: string, id: string, why: string) =>
    `progress of message ${id} of queue ${queue} was not stored: ${why}`,
  'message may be delivered again': (queue: string, id: unknown) =>
    `message ${id} of queue ${queue} was handled after its visibility timeout, and may be delivered again`,
  'result is dropped': (queue: string, id: unknown) =>
    `the result of job ${id} of queue ${queue} is dropped: the job was cancelled, or its visibility timeout had passed`,
  'acknowledgement may be lost': (queue: string, id: unknown) =>
    `it is unknown whether queue ${queue} received the acknowledgement of message ${id}, which may be delivered again`,
  'fail needs a message of its batch': () =>
    'fail takes a message from its batch as the first argument, and the error as the second',
  'transaction returns no rows': () =>
    'the option transaction must run a statement and resolve with its rows, or with { rows }',
  'database user may not send': (queue: string, fun: string) =>
    `the database user of the transaction may not send to queue ${queue}: grant it USAGE on schema mpreg, and EXECUTE on function mpreg.${fun}`,
  'not in a transaction': (queue: string) =>
    `the option transaction runs its statements outside a transaction, so nothing was sent to queue ${queue}: await the send before the transaction ends, and pass the object that your library gives to the transaction's callback, not the pool`,
  'queue is not found': () =>
    'the queue is in another database, or the queue is newer than the snapshot of the transaction',
  'wrote output too late': () =>
    'wrote output after its step or handler had returned, so those chunks are lost: await the end of their source',
  'chunk is not JSON': (why: string) =>
    `a chunk of output cannot be stored (${why}): write plain data`,
  'chunk is too large': (length: number, limit: number) =>
    `a chunk of output has ${length} characters as JSON, and the limit is ${limit}: split it, or write a reference to the data`,
  'output is too large': (id: string, limit: number) =>
    `the output of job ${id} has reached its limit of ${limit} bytes, which includes failed attempts: write a reference to the data instead, or continue in another job`,
  'right to cancel is missing': () => "give the worker's token the right queue_job_cancel",
  'hook has failed': (run: string, why: string) =>
    `the hook for run ${run} has failed, and is called again: ${why}`,
  'message is not a run': () => 'this message is not a run; use workflows.start instead of send',
  'run has too many signals': (run: string) =>
    `run ${run} already has ${JOB_STEPS_MAX} signals: let it continue as a new run`,
  'run was erased': (run: string) =>
    `run ${run} has been erased, so its id cannot be used yet: choose another id`,
  'repeat the transaction': () =>
    'another transaction has used the same ids or keys in another order; roll back, and repeat the transaction',
  'signal is not sent to a run that is ending': (run: string, limit: number) =>
    `the signal was not sent, because run ${run} has been ending for ${limit} ms: check its cleanup and its hooks`,
  'submit takes either after or transaction': () =>
    'submit takes either after or transaction: submit a job that waits for others after the commit',
  'result is not valid JSON': (why: string) => `the result of the job is not valid JSON: ${why}`,
  'was taken back': () => 'was taken back, and another consumer may have it',
  'returns to the queue': () => 'returns to the queue, because the client was closed',
  'queue is not in PostgreSQL': () => 'its node does not keep it in PostgreSQL',
  'database has no node': () => 'no node uses that database',
  'workflow is invalid': (problem: string) =>
    `${problem}, and then retry the run; its stored steps are kept`,
  'step cannot use its job': (step: string, verb: string, why: string, remedy: string) =>
    `step '${step}' cannot ${verb} its job (${why}): ${remedy}`,
  workflow: (workflow: string, advice: string) =>
    `workflow ${workflow}: ${advice}. Further such cases are not reported`,
  'output is refused': (id: string, why: string) => `the output of job ${id} was refused: ${why}`,
}

export function problemText<Topic extends keyof typeof TEXTS>(
  topic: Topic,
  ...values: Parameters<(typeof TEXTS)[Topic]>
): string {
  return (TEXTS[topic] as (...given: typeof values) => string)(...values)
}
