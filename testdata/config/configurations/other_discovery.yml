# Prometheus finds targets in these ways, too. The sections of those that Pleiades lacks are not read.
# warning: line 29: aws_sd_configs of scrape job "clouds" is not supported
# line 31: digitalocean_sd_configs of scrape job "clouds" is not supported
# line 34: ecs_sd_configs of scrape job "clouds" is not supported
# line 35: elasticache_sd_configs of scrape job "clouds" is not supported
# line 36: eureka_sd_configs of scrape job "clouds" is not supported
# line 38: hetzner_sd_configs of scrape job "clouds" is not supported
# line 39: ionos_sd_configs of scrape job "clouds" is not supported
# line 40: kuma_sd_configs of scrape job "clouds" is not supported
# line 41: lightsail_sd_configs of scrape job "clouds" is not supported
# line 42: linode_sd_configs of scrape job "clouds" is not supported
# line 43: marathon_sd_configs of scrape job "clouds" is not supported
# line 44: msk_sd_configs of scrape job "clouds" is not supported
# line 45: nerve_sd_configs of scrape job "clouds" is not supported
# line 47: oci_sd_configs of scrape job "clouds" is not supported
# line 48: openstack_sd_configs of scrape job "clouds" is not supported
# line 49: outscale_sd_configs of scrape job "clouds" is not supported
# line 50: ovhcloud_sd_configs of scrape job "clouds" is not supported
# line 51: puppetdb_sd_configs of scrape job "clouds" is not supported
# line 52: rds_sd_configs of scrape job "clouds" is not supported
# line 53: scaleway_sd_configs of scrape job "clouds" is not supported
# line 54: serverset_sd_configs of scrape job "clouds" is not supported
# line 55: stackit_sd_configs of scrape job "clouds" is not supported
# line 56: triton_sd_configs of scrape job "clouds" is not supported
# line 57: uyuni_sd_configs of scrape job "clouds" is not supported
# line 58: vultr_sd_configs of scrape job "clouds" is not supported
scrape_configs:
- job_name: clouds
  aws_sd_configs: [{role: ec2, region: eu-north-1}]
  azure_sd_configs: [{subscription_id: a, tenant_id: b, client_id: c, client_secret: d}]
  digitalocean_sd_configs: [{role: droplets}]
  dockerswarm_sd_configs: [{host: "unix:///run/docker.sock", role: tasks}]
  ec2_sd_configs: [{region: eu-north-1, filters: [{name: tag:shop, values: [hamburg]}]}]
  ecs_sd_configs: [{region: eu-north-1}]
  elasticache_sd_configs: [{region: eu-north-1}]
  eureka_sd_configs: [{server: "http://eureka:8761/eureka"}]
  gce_sd_configs: [{project: shop, zone: europe-north1-a}]
  hetzner_sd_configs: [{role: hcloud, label_selector: shop=hamburg}]
  ionos_sd_configs: [{datacenter_id: a}]
  kuma_sd_configs: [{server: "http://kuma:5676"}]
  lightsail_sd_configs: [{region: eu-north-1}]
  linode_sd_configs: [{tag_separator: ;}]
  marathon_sd_configs: [{servers: ["https://marathon:8443"], auth_token: a}]
  msk_sd_configs: [{region: eu-north-1}]
  nerve_sd_configs: [{servers: [zookeeper], paths: [/nerve]}]
  nomad_sd_configs: [{server: "http://nomad:4646"}]
  oci_sd_configs: [{auth: instance_principal, region: eu-frankfurt-1, compartments: [a]}]
  openstack_sd_configs: [{role: instance, region: north}]
  outscale_sd_configs: [{region: eu-west-2, access_key: a, secret_key: b}]
  ovhcloud_sd_configs: [{application_key: a, application_secret: b, consumer_key: c, service: vps}]
  puppetdb_sd_configs: [{url: "https://puppetdb", query: resources}]
  rds_sd_configs: [{region: eu-north-1}]
  scaleway_sd_configs: [{role: instance, project_id: a, access_key: SCWAAAAAAAAAAAAAAAAA, secret_key: 11111111-1111-1111-1111-111111111111}]
  serverset_sd_configs: [{servers: [zookeeper], paths: [/serverset]}]
  stackit_sd_configs: [{project: a, region: eu01}]
  triton_sd_configs: [{account: a, dns_suffix: b, endpoint: c}]
  uyuni_sd_configs: [{server: "https://uyuni", username: a, password: b}]
  vultr_sd_configs: [{port: 9100}]
---
# error: azure SD configuration requires a subscription_id
scrape_configs: [{job_name: clouds, azure_sd_configs: [{tenant_id: b}]}]
---
# error: azure SD configuration requires a client_secret
scrape_configs: [{job_name: clouds, azure_sd_configs: [{subscription_id: a, tenant_id: b, client_id: c}]}]
---
# error: unknown authentication_type "Password". Supported types are "OAuth", "ManagedIdentity", "SDK" or "WorkloadIdentity"
scrape_configs: [{job_name: clouds, azure_sd_configs: [{subscription_id: a, authentication_method: Password}]}]
---
# error: host missing
scrape_configs: [{job_name: clouds, dockerswarm_sd_configs: [{role: tasks}]}]
---
# error: role missing (one of: tasks, services, nodes)
scrape_configs: [{job_name: clouds, dockerswarm_sd_configs: [{host: "unix:///run/docker.sock"}]}]
---
# error: invalid role task, expected tasks, services, or nodes
scrape_configs: [{job_name: clouds, dockerswarm_sd_configs: [{host: "unix:///run/docker.sock", role: task}]}]
---
# error: EC2 SD configuration filter values cannot be empty
scrape_configs: [{job_name: clouds, ec2_sd_configs: [{region: a, filters: [{name: b}]}]}]
---
# error: GCE SD configuration requires a project
scrape_configs: [{job_name: clouds, gce_sd_configs: [{zone: a}]}]
---
# error: GCE SD configuration requires a zone
scrape_configs: [{job_name: clouds, gce_sd_configs: [{project: a}]}]
---
# error: nomad SD configuration requires a server address
scrape_configs: [{job_name: clouds, nomad_sd_configs: [{server: ""}]}]
---
# error: yaml: unmarshal errors:
#   line 3: field zones not found in type gce.plain
scrape_configs: [{job_name: clouds, gce_sd_configs: [{project: a, zones: b}]}]
---
# error: yaml: unmarshal errors:
#   line 3: field consulate_sd_configs not found in type config.ScrapeConfig
scrape_configs: [{job_name: clouds, consulate_sd_configs: []}]
