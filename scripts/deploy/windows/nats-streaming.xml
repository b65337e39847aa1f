<!--
  The server as a Windows service, run by WinSW (https://github.com/winsw/winsw). In one folder: this file, server.conf,
  nats-streaming-server.exe, and WinSW-x64.exe under the name nats-streaming.exe. Then, as administrator:
  nats-streaming.exe install
  nats-streaming.exe start
-->
<service>
  <id>nats-streaming</id>
  <name>NATS Streaming server</name>
  <description>Keeps messages and passes them on.</description>
  <executable>%BASE%\nats-streaming-server.exe</executable>
  <arguments>-c "%BASE%\server.conf"</arguments>
  <!-- A busy server polls for I/O more often, in smaller batches. -->
  <env name="DENO_TOKIO_EVENT_INTERVAL" value="2" />
  <env name="DENO_TOKIO_GLOBAL_QUEUE_INTERVAL" value="1" />
  <env name="DENO_TOKIO_MAX_IO_EVENTS_PER_TICK" value="64" />
  <workingdirectory>%BASE%</workingdirectory>
  <!-- Ctrl+C stops the server. This allows time for a leadership transfer and the final flush. -->
  <stoptimeout>60 sec</stoptimeout>
  <onfailure action="restart" delay="2 sec" />
  <log mode="roll-by-size" />
  <serviceaccount>
    <domain>NT AUTHORITY</domain>
    <user>LocalService</user>
  </serviceaccount>
</service>
