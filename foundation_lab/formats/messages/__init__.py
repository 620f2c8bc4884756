"""Messages of applications as log records, whichever file they came in.

Start with `records`. `collectors` removes what containers and syslog write before a line, `sources`
finds the service, `continuations` joins the lines of a traceback, and `line_times` completes dates.
The readers of files are in `formats.logs`.
"""
