/** The parts that a server loads on demand. Virtual time cannot wait for the module loader. */
import "../../../src/nats/embedded/leaves/leaves.ts";
import "../../../src/nats/embedded/operators/operator_mode.ts";
import "../../../src/nats/embedded/routes/routes.ts";
import "../../../src/disk_stall/mod.ts";
import "../../../src/nats/embedded/mqtt/mqtt_port.ts";
import "../../../src/server/mqtt/mod.ts";
import "../../../src/compose/import_host.ts";
import "../../../src/server/failover/failover.ts";
import "../../../src/compose/wiring/nats/jetstream_leader.ts";
