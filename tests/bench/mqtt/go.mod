module mqttbench

go 1.22
