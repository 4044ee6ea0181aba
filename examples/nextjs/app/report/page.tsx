'use client'
import { createLiteHooks } from 'mpreg/react'
import { useEffect, useState } from 'react'
import { contract } from '../../workflows/contract'

const { MpregProvider, useConnection, useWorkflow } = createLiteHooks({ contract })

function Report() {
  const { client, error: connectionError } = useConnection()
  const [runId, setRunId] = useState('')
  const [startError, setStartError] = useState('')
  const { status, error } = useWorkflow('report', runId || null)
  const progress = status?.progress

  // The tab remembers its run, so it follows it again after a reload or a restart of the server.
  useEffect(() => setRunId(sessionStorage.getItem('report') ?? ''), [])

  function start() {
    setStartError('')
    client?.call('report.start', { pages: 5 }).then(
      (id) => {
        sessionStorage.setItem('report', id)
        setRunId(id)
      },
      (failure: Error) => setStartError(failure.message),
    )
  }

  return (
    <main>
      <button type="button" disabled={!client} onClick={start}>
        Write a report
      </button>
      <p>{status?.result ?? (progress && `${progress.done} of ${progress.total} pages`)}</p>
      {startError || (status?.error ?? (error ?? connectionError)?.message)}
    </main>
  )
}

export default function Page() {
  return (
    <MpregProvider url="/mpreg" transport="http">
      <Report />
    </MpregProvider>
  )
}
